/* SPDX-License-Identifier: Apache-2.0 */
/* writer.c - a file is written under a temporary name and then renamed; a device or pipe is written directly. */
#include "cli/results/writer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/durable.h"
#include "cli/replace.h"

mode_t writer_protect(const char *path, const json_t *job)
{
    mode_t closed = replace_closed_rights(json_string_value(json_object_get(job, "private")));
    mode_t before = umask(closed);

    umask(before | closed);
    if (path)
        replace_close_target(path, closed);
    return before;
}

void writer_open(struct writer *w, const char *path, const char *tag)
{
    struct stat st = {0};
    bool        exists = path && !stat(path, &st);

    *w = (struct writer){.path = path, .tag = tag, .file = stdout};
    if (!path)
        return;
    if (!exists || replace_is_foreign_link(path) || S_ISREG(st.st_mode))
        w->part = replace_draft_name(path);
    w->file = w->part ? replace_create_stream(w->part, replace_draft_mode(path)) : fopen(path, "wbe");
    w->error = w->file ? 0 : errno;
}

/* GNU parallel also tags what follows a carriage return. */
static size_t begin_line(struct writer *w, const char *bytes, size_t len)
{
    size_t at = 0;

    if (!w->is_mid_line)
        fputs(w->tag, w->file);
    while (at < len && bytes[at] != '\n' && bytes[at] != '\r')
        at++;
    w->is_mid_line = at == len;
    return at + !w->is_mid_line;
}

bool writer_take(void *writer, const char *bytes, size_t len)
{
    struct writer *w = writer;

    for (size_t part; len && !w->error; bytes += part, len -= part) {
        part = w->tag ? begin_line(w, bytes, len) : len;
        w->error = fwrite(bytes, 1, part, w->file) < part || ferror(w->file) ? errno : 0;
    }
    return !w->error;
}

enum outcome writer_close(struct writer *w, enum outcome so_far)
{
    if (w->path && w->file && fclose(w->file) && !w->error)
        w->error = errno;
    if (w->part && !so_far && !w->error)
        w->error = replace_file(w->part, w->path);
    if (w->part && (so_far || w->error))
        unlink(w->part);
    else if (w->part)
        durable_add(w->path);
    free(w->part);
    return so_far || !w->error ? so_far
                               : give_up(EXIT_LOCAL, "%s: %s", w->path ? w->path : "output", strerror(w->error));
}
