/* SPDX-License-Identifier: Apache-2.0 */
/* lost.c - keeps the first names in sorted order, so that they do not depend on the file system. */
#include "kinds/command/run/files/lost.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/job/collected.h"
#include "common/str.h"

struct counting {
    struct lost *files, *others;
    const char  *prefix;
};

static int rank(const char *name) { return collected_is_hidden(name, true) ? 2 : starts_with(name, "../"); }

static bool is_before(const char *name, const char *other)
{
    return rank(name) == rank(other) ? strcmp(name, other) < 0 : rank(name) < rank(other);
}

void lost_add(struct lost *l, const char *prefix, const char *path)
{
    char *name = xprintf("%s%s", prefix, path);

    l->count++;
    for (int i = 0; name && i < REPORT_LOST_NAMES; i++)
        if (!l->names[i] || is_before(name, l->names[i])) {
            char *later = l->names[i];

            l->names[i] = name;
            name = later;
        }
    free(name);
}

static enum err count_entry(void *ctx, const struct written_entry *entry)
{
    const struct counting *c = ctx;
    struct stat            file;

    if (entry->type == WRITTEN_FILE) {
        lost_add(c->files, c->prefix, entry->path);
        if (!fstatat(entry->folder, entry->name, &file, AT_SYMLINK_NOFOLLOW))
            c->files->bytes += (uint64_t)file.st_size;
    } else if (entry->type == WRITTEN_HIDDEN || entry->type == WRITTEN_CLOSED_FOLDER) {
        lost_add(c->others, c->prefix, entry->path);
        c->others->skipped += entry->type == WRITTEN_HIDDEN;
    }
    return ERR_OK;
}

void lost_add_folder(struct lost *l, const char *prefix, int at, const char *name, const struct written_origin *origin)
{
    (void)written_walk(at, name, origin, false, count_entry, &(struct counting){l, l, prefix});
}

void lost_find_written(struct lost *written, struct lost *others, int at, const char *name,
                       const struct written_origin *origin)
{
    (void)written_walk(at, name, origin, false, count_entry, &(struct counting){written, others, ""});
}

void lost_free(struct lost *l)
{
    for (int i = 0; i < REPORT_LOST_NAMES; i++)
        free(l->names[i]);
    *l = (struct lost){0};
}
