/* SPDX-License-Identifier: Apache-2.0 */
/* cache.c - reads and writes small JSON files. One that was written in part does not parse. */
#include "cli/cache.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/replace.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define FILES_MAX 1000 /* in a folder, as in the Python client; each version of a user's data adds one */

struct dated {
    char  *name; /* owned */
    time_t written;
};

static int newest_first(const void *a, const void *b)
{
    const struct dated *x = a, *y = b;

    return (x->written < y->written) - (x->written > y->written);
}

static void remove_oldest(const char *folder)
{
    DIR          *stream = opendir(folder);
    struct dated *files = NULL;
    size_t        count = 0;
    struct stat   s;

    if (!stream)
        return;
    for (const struct dirent *entry; (entry = readdir(stream));) {
        if (fstatat(dirfd(stream), entry->d_name, &s, 0) || !S_ISREG(s.st_mode))
            continue;
        files = xrealloc(files, (count + 1) * sizeof *files);
        files[count++] = (struct dated){xstrdup(entry->d_name), s.st_mtime};
    }
    if (count > FILES_MAX)
        qsort(files, count, sizeof *files, newest_first);
    for (size_t i = 0; i < count; i++) {
        if (i >= FILES_MAX)
            (void)unlinkat(dirfd(stream), files[i].name, 0);
        free(files[i].name);
    }
    free(files);
    closedir(stream);
}

/* Owned; NULL without a home. */
static char *path_of(const char *folder, const char *name)
{
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");

    if (cache && *cache == '/')
        return xprintf("%s/millrace/%s/%s.json", cache, folder, name);
    return home && *home ? xprintf("%s/.cache/millrace/%s/%s.json", home, folder, name) : NULL;
}

json_t *cache_load(const char *folder, const char *name)
{
    char   *path = path_of(folder, name);
    json_t *value = path ? json_load_file(path, 0, NULL) : NULL;

    free(path);
    return value;
}

static void write_private(const char *path, const json_t *value)
{
    FILE *file = replace_create_stream(path, 0600);

    if (file) {
        (void)json_dumpf(value, file, JSON_COMPACT);
        (void)fclose(file);
    }
}

void cache_store(const char *folder, const char *name, const json_t *value)
{
    char *path = path_of(folder, name);
    bool  is_new;

    if (!path)
        return;
    is_new = access(path, F_OK) != 0;
    (void)paths_ensure_parents(path, 0, 0700);
    if (value)
        write_private(path, value);
    else
        (void)unlink(path);
    *strrchr(path, '/') = '\0';
    if (is_new)
        remove_oldest(path);
    free(path);
}
