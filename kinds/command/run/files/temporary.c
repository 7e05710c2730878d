/* SPDX-License-Identifier: Apache-2.0 */
/* temporary.c - reads the job's texts only once it has found a file, so most jobs pay for one empty listing. */
#include "kinds/command/run/files/temporary.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/kind.h"

#define STARTS_BYTES 8192 /* each file is compared with all of them */
#define AS_DEFAULT "TMPDIR:-"

/* Names that tools choose. They count only if the job spells them in full. */
/* clang-format off */
static const char *const scratch_names[] = {
    "tmp.??????????*", "tmp????????",   "tmp????????.*", "*.tmp",  "*.lock",           "*[Cc]ache*", /* any tool */
    "hsperfdata_*",    "jna*",          "*.so",          "*.lck",                                    /* Java */
    "Rtmp*",                                                                                         /* R */
    "pymp-*",          "matplotlib-*",  "joblib_*",      "psm_*",  "pytest-of-*",      "torch*_*",   /* Python */
    "sem.*",           "__KMP_*",       "magick-*",      "ompi.*", "go-build*",
};
/* clang-format on */

struct search {
    struct lost       *found;
    const char        *path, *sent;
    const struct args *args;
    bool               has_read;
    struct buf         starts; /* of the names that follow `path` in the job's texts, each with a NUL; "" fits all */
};

/* ---- what the job spells ---- */

static bool is_name_byte(char c) { return isalnum((unsigned char)c) || (c && strchr("._-", c)) || c & 0x80; }

static void add_start(struct search *s, const char *name, const char *end)
{
    size_t len = 0;

    while (name + len < end && is_name_byte(name[len]))
        len++;
    for (size_t at = 0; at < s->starts.len; at += strlen(s->starts.data + at) + 1)
        if (span_is(name, len, s->starts.data + at))
            return;
    if (s->starts.len + len < STARTS_BYTES)
        buf_printf(&s->starts, "%.*s%c", (int)len, name, '\0');
}

static void read_text(struct search *s, const char *text, size_t len)
{
    const size_t before = strlen(AS_DEFAULT);
    const char  *end = text + len;

    for (const char *at = text; (at = memmem(at, (size_t)(end - at), s->path, strlen(s->path)));) {
        bool is_default = (size_t)(at - text) >= before && span_is(at - before, before, AS_DEFAULT);

        at += strlen(s->path);
        if (!is_default && (at == end || !is_name_byte(*at)))
            add_start(s, at + (at < end && *at == '/'), end);
    }
}

static enum err read_file(void *ctx, const struct written_entry *entry)
{
    struct stat st;
    int         fd = entry->type == WRITTEN_FILE ? openat(entry->folder, entry->name, OPEN_FILE) : -1;
    char       *text;

    if (fd < 0)
        return ERR_OK;
    text = fstat(fd, &st) ? MAP_FAILED : mmap(NULL, (size_t)st.st_size, PROT_READ, MAP_PRIVATE, fd, 0);
    if (text != MAP_FAILED) {
        read_text(ctx, text, (size_t)st.st_size);
        munmap(text, (size_t)st.st_size);
    }
    close(fd);
    return ERR_OK;
}

static void read_job(struct search *s)
{
    read_text(s, s->args->rest, s->args->rest_len);
    if (s->sent)
        (void)written_walk(AT_FDCWD, s->sent, &(struct written_origin){.hidden = HIDDEN_INCLUDED}, false, read_file, s);
    s->has_read = true;
}

/* ---- what it has left ---- */

static bool is_scratch(const char *name)
{
    for (size_t i = 0; i < sizeof scratch_names / sizeof *scratch_names; i++)
        if (!fnmatch(scratch_names[i], name, 0))
            return true;
    return false;
}

static bool is_spelled(const struct search *s, const char *name)
{
    bool needs_all = is_scratch(name);

    for (size_t at = 0; at < s->starts.len; at += strlen(s->starts.data + at) + 1)
        if (needs_all ? !strcmp(name, s->starts.data + at) : starts_with(name, s->starts.data + at))
            return true;
    return false;
}

static enum err visit(void *ctx, const struct written_entry *entry)
{
    struct search *s = ctx;
    char          *top, *prefix;

    if (entry->type != WRITTEN_FILE)
        return ERR_OK;
    if (!s->has_read)
        read_job(s);
    top = xmemdup(entry->path, strcspn(entry->path, "/"));
    prefix = xprintf("%s/", s->path);
    if (is_spelled(s, top))
        lost_add(s->found, prefix, entry->path);
    free(prefix);
    free(top);
    return ERR_OK;
}

void temporary_find(struct lost *found, int folder, const char *path, const struct args *args, const char *sent)
{
    struct search s = {.found = found, .path = path, .sent = sent, .args = args};

    (void)written_walk(folder, ".", &(struct written_origin){.hidden = HIDDEN_SKIPPED}, false, visit, &s);
    buf_free(&s.starts);
}
