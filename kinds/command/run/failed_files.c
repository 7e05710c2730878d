/* SPDX-License-Identifier: Apache-2.0 */
/* failed_files.c - shows the logs of a job with collect=1 that has failed, and names the files that it wrote.
 *
 * The ends of its text files are added to the job's output. So nothing reaches the user's folder, where half a file
 * could pass for a result, and every version of `millrace logs` shows them. */
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/io.h"
#include "common/sys/ringbuf.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/spec/variables.h"

#define SHOWN_FILES 4
#define SHOWN_BYTES 32768 /* of each; together half of the output that is kept by default */
#define PRINTED_BYTES 400 /* of standard output, in the error */

/* How likely a file says why the program failed. */
enum relevance { ANY_TEXT, MAYBE_LOG, LOG, ERROR_LOG };

struct text_file {
    char            name[REPORT_NAME_BYTES];
    enum relevance  relevance;
    struct timespec modified;
    off_t           size;
    struct buf      end; /* empty: there is no such file */
};

struct search {
    struct run      *run;
    const char      *prefix;
    struct lost      written;
    struct text_file shown[SHOWN_FILES]; /* the most relevant first */
};

/* ---- choosing the files ---- */

static enum relevance relevance_of(const char *path)
{
    static const struct {
        const char    *word;
        enum relevance relevance;
    } words[] = {{"err", ERROR_LOG}, {"stderr", ERROR_LOG}, {"log", LOG},         {"logs", LOG},
                 {"Rout", LOG},      {"out", MAYBE_LOG},    {"stdout", MAYBE_LOG}};
    enum relevance found = ANY_TEXT;

    if (!fnmatch("*.[ct]sv", path, 0) || !fnmatch("*.json", path, 0)) /* such as std_err.csv */
        return ANY_TEXT;
    for (size_t len; *path; path += len + (path[len] != '\0')) {
        len = strcspn(path, "/._-0123456789");
        for (size_t i = 0; i < sizeof words / sizeof *words; i++)
            if (span_is(path, len, words[i].word))
                found = MAX(found, words[i].relevance);
    }
    return found;
}

static bool is_before(const struct text_file *a, const struct text_file *b)
{
    if (!b->end.len || a->relevance != b->relevance)
        return !b->end.len || a->relevance > b->relevance;
    return a->modified.tv_sec != b->modified.tv_sec ? a->modified.tv_sec > b->modified.tv_sec
                                                    : a->modified.tv_nsec > b->modified.tv_nsec;
}

/* Leaves `end` empty for a binary file. Drops a line that is cut, since a part of a secret would not be hidden. */
static void read_end(const struct run *r, int fd, struct text_file *file)
{
    char        bytes[SHOWN_BYTES];
    off_t       from = MAX(file->size - SHOWN_BYTES, 0);
    size_t      len = io_read_at(fd, bytes, sizeof bytes, from);
    const char *cut = from && len ? memchr(bytes, '\n', len - 1) : NULL, *start = cut ? cut + 1 : bytes;

    if (!len || memchr(bytes, '\0', len))
        return;
    buf_append(&file->end, start, (size_t)(bytes + len - start));
    buf_text(&file->end, bytes[len - 1] == '\n' ? "" : "\n");
    variables_hide(r->task->args, &file->end);
}

static void consider(struct search *s, const char *path, int fd, const struct stat *st)
{
    struct text_file file = {.relevance = relevance_of(path), .modified = st->st_mtim, .size = st->st_size};
    int              at = SHOWN_FILES - 1;
    char            *name;

    if (is_before(&file, &s->shown[at]))
        read_end(s->run, fd, &file);
    if (!file.end.len)
        return;
    name = xprintf("%s%s", s->prefix, path);
    remarks_show_name(s->run, name, file.name);
    free(name);
    buf_free(&s->shown[at].end);
    for (; at && is_before(&file, &s->shown[at - 1]); at--)
        s->shown[at] = s->shown[at - 1];
    s->shown[at] = file;
}

static enum err visit(void *ctx, const struct written_entry *entry)
{
    struct search *s = ctx;
    struct stat    st;
    int            fd = entry->type == WRITTEN_FILE ? openat(entry->folder, entry->name, OPEN_FILE) : -1;

    if (fd < 0)
        return ERR_OK;
    lost_add(&s->written, s->prefix, entry->path);
    if (!fstat(fd, &st) && S_ISREG(st.st_mode))
        consider(s, entry->path, fd, &st);
    close(fd);
    return ERR_OK;
}

/* ---- showing them ---- */

static void publish(const struct task *task, const struct text_file *file)
{
    char *heading = xprintf("\nmillrace: the failed run wrote %s%s:\n", file->name,
                            file->size > SHOWN_BYTES ? ", which ends with" : "");

    ringbuf_write(task->ringbuf, task->ringbuf_bytes, heading, strlen(heading));
    ringbuf_write(task->ringbuf, task->ringbuf_bytes, file->end.data, file->end.len);
    free(heading);
}

/* An error without output of its own shows the last lines of the job's output, and these are now from the files. */
static void put_printed(const struct run *r, struct buf *out)
{
    const struct spool *spool = &r->spool;
    struct tail         tail = {.len = 0};
    char               *lines;

    if (r->tail.len || r->is_binary || !spool->len)
        return;
    if (spool->rest < 0)
        tail_add(&tail, spool->head.data, spool->head.len);
    else
        tail.len = io_read_at(spool->rest, tail.bytes, TAIL_KEPT_BYTES,
                              MAX((int64_t)(spool->len - spool->head.len) - TAIL_KEPT_BYTES, 0));
    failure_hide_variables(r, &tail);
    lines = tail_lines(&tail, PRINTED_BYTES);
    buf_printf(out, "%s\n", lines);
    free(lines);
}

static void put_names(const struct search *s, struct buf *out)
{
    char name[REPORT_NAME_BYTES];

    buf_text(out, REPORT_FAILED_FILES);
    for (int i = 0; i < REPORT_LOST_NAMES && s->written.names[i]; i++) {
        remarks_show_name(s->run, s->written.names[i], name);
        buf_printf(out, "%s%s", i ? ", " : "", name);
    }
    if (s->written.count > REPORT_LOST_NAMES)
        buf_printf(out, " and %lld more", (long long)s->written.count - REPORT_LOST_NAMES);
}

void failed_files_show(struct run *r)
{
    struct search s = {.run = r, .prefix = ""};

    if (!r->launch->collects || r->failed_files.len)
        return;
    (void)written_walk(r->folder.fd, SANDBOX_WORK, &r->origin, false, visit, &s);
    s.prefix = "../" FOLDER_OUT "/";
    (void)written_walk(r->folder.fd, FOLDER_OUT, &(struct written_origin){0}, false, visit, &s);
    if (!s.written.count)
        return;
    put_printed(r, &r->failed_files);
    put_names(&s, &r->failed_files);
    if (!r->tail.len && s.shown->relevance >= LOG)
        tail_add(&r->tail, s.shown->end.data, s.shown->end.len);
    for (int i = SHOWN_FILES; i--;) { /* the most relevant comes last, since the output keeps its end */
        if (s.shown[i].end.len && r->task->ringbuf)
            publish(r->task, &s.shown[i]);
        buf_free(&s.shown[i].end);
    }
    lost_free(&s.written);
}
