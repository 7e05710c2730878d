/* SPDX-License-Identifier: Apache-2.0 */
/* csv.c - decodes the input into a temporary file, and parses that one row at a time. */
#include "cli/sweep/csv.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/scratch.h"
#include "common/encoding.h"
#include "common/text.h"

#define CHUNK_BYTES 65536
#define ROW_MAX (1 << 20) /* bytes */
#define SEPARATORS "\t,;|"

/* ---- the copy ---- */

static enum err write_copy(void *ctx, const char *text, size_t len, struct fault *why)
{
    const struct csv *c = ctx;

    if (c->form != CSV_NULL && memchr(text, 0, len))
        return fault_set(why, ERR_BODY, "%s is not a text file; %s", c->name,
                         c->form == CSV_TABLE ? "in a spreadsheet, save it as CSV" : "if NUL ends each value, add -0");
    return fwrite(text, 1, len, c->file) == len ? ERR_OK : fault_set(why, ERR_IO, SCRATCH_ERROR, strerror(errno));
}

static enum err copy(struct csv *c, int fd, struct fault *why)
{
    struct encoding encoding = {0};
    char            chunk[CHUNK_BYTES];
    ssize_t         got;
    enum err        e = ERR_OK;

    while (!e && (got = read(fd, chunk, sizeof chunk)) > 0)
        e = c->form == CSV_NULL ? write_copy(c, chunk, (size_t)got, why)
                                : encoding_feed(&encoding, chunk, (size_t)got, write_copy, c, why);
    if (!e && got < 0)
        e = fault_set(why, ERR_IO, "%s: %s", c->name, strerror(errno));
    if (!e && c->form != CSV_NULL)
        e = encoding_end(&encoding, write_copy, c, why);
    return !e && fflush(c->file) ? fault_set(why, ERR_IO, SCRATCH_ERROR, strerror(errno)) : e;
}

static int row_end(const struct csv *c) { return c->form == CSV_NULL ? '\0' : '\n'; }

/* Returns the next byte, and in a text '\n' for any line end. */
static int next_byte(struct csv *c)
{
    int byte = getc_unlocked(c->file), after;

    if (c->form == CSV_NULL) {
        c->lines += !byte;
        return byte;
    }
    if (byte == '\r' && (after = getc_unlocked(c->file)) != '\n')
        ungetc(after, c->file);
    c->lines += byte == '\r' || byte == '\n';
    return byte == '\r' ? '\n' : byte;
}

/* ---- the separator ---- */

/* Consumes Excel's line "sep=;" and returns its character, or returns 0 at the start of the file. */
static int read_declared(struct csv *c)
{
    char start[4];
    int  separator = fread(start, sizeof start, 1, c->file) && !memcmp(start, "sep=", sizeof start) ? next_byte(c) : 0;

    if (separator > 0 && separator != '\n' && next_byte(c) == '\n')
        return separator;
    rewind(c->file);
    c->lines = 0;
    return 0;
}

/* A tab wins, because a name may contain the others. Otherwise the most frequent one outside quotes does. */
static int guess_separator(struct csv *c)
{
    size_t counts[sizeof SEPARATORS - 1] = {0}, best = 0;
    bool   is_quoted = false, has_text = false;

    for (int byte; (byte = next_byte(c)) != EOF && (byte != '\n' || is_quoted || !has_text);) {
        const char *found = strchr(SEPARATORS, byte);

        is_quoted ^= byte == '"';
        has_text |= !found && byte != ' ' && byte != '\n';
        if (found && !is_quoted)
            counts[found - SEPARATORS]++;
    }
    for (size_t i = 1; i < sizeof counts / sizeof *counts && !counts[0]; i++)
        best = counts[i] > counts[best] ? i : best;
    return counts[best] ? SEPARATORS[best] : EOF;
}

enum err csv_open(struct csv *c, int fd, const char *name, enum csv_form form, struct fault *why)
{
    int      scratch = scratch_open();
    enum err e;

    *c = (struct csv){.file = scratch < 0 ? NULL : fdopen(scratch, "w+"), .name = name, .form = form, .separator = EOF};
    if (!c->file)
        return fault_set(why, ERR_IO, SCRATCH_ERROR, strerror(errno));
    e = copy(c, fd, why);
    rewind(c->file);
    if (!e && form == CSV_TABLE && !(c->separator = read_declared(c)))
        c->separator = guess_separator(c);
    csv_rewind(c);
    return e;
}

void csv_close(struct csv *c)
{
    if (c->file)
        fclose(c->file);
    buf_free(&c->cells);
}

void csv_rewind(struct csv *c)
{
    rewind(c->file);
    c->lines = 0;
    if (c->form == CSV_TABLE)
        read_declared(c);
}

/* ---- rows ---- */

static enum err refuse(const struct csv *c, const char *problem, struct fault *why)
{
    return fault_set(why, ERR_BODY, "%s, line %lld: %s", c->name, (long long)c->line, problem);
}

static bool ends_cell(const struct csv *c, int byte)
{
    return byte == EOF || byte == row_end(c) || byte == c->separator;
}

static bool is_blank(const struct csv *c, int byte)
{
    return c->form != CSV_NULL && (byte == ' ' || byte == '\t') && byte != c->separator;
}

static int skip_blanks(struct csv *c, int byte)
{
    while (is_blank(c, byte))
        byte = next_byte(c);
    return byte;
}

/* Reads from after the opening quote. *byte: the one that ends the cell. */
static enum err read_quoted(struct csv *c, int *byte, struct fault *why)
{
    for (;;) {
        *byte = next_byte(c);
        if (*byte == '"' && (*byte = next_byte(c)) != '"') /* two quotes stand for one */
            break;
        if (*byte == EOF || c->cells.len > ROW_MAX)
            return refuse(c, "a quote is opened and never closed", why);
        buf_append(&c->cells, &(char){(char)*byte}, 1);
    }
    *byte = skip_blanks(c, *byte);
    return ends_cell(c, *byte) ? ERR_OK
                               : refuse(c, "text follows a closing quote; inside quotes, write \" as \"\"", why);
}

static enum err read_cell(struct csv *c, int *byte, struct fault *why)
{
    size_t start = c->cells.len;

    for (*byte = skip_blanks(c, next_byte(c)); !ends_cell(c, *byte) && c->cells.len <= ROW_MAX; *byte = next_byte(c)) {
        if (*byte == '"' && c->form == CSV_TABLE && c->cells.len == start)
            return read_quoted(c, byte, why);
        buf_append(&c->cells, &(char){(char)*byte}, 1);
        if (!start && encoding_mark_len(c->cells.data, c->cells.len)) /* files that were joined with cat */
            c->cells.len = 0;
    }
    while (c->cells.len > start && is_blank(c, c->cells.data[c->cells.len - 1]))
        c->cells.len--;
    return c->cells.len > ROW_MAX ? refuse(c, "the row has more than 1 MiB", why) : ERR_OK;
}

static enum err check_encoding(const struct csv *c, struct fault *why)
{
    for (size_t at = 0, len; at < c->cells.len; at += len)
        if (!(len = text_character(c->cells.data + at, c->cells.len - at)))
            return refuse(c, "the text is not UTF-8; save the file as UTF-8 (in Excel: CSV UTF-8)", why);
    return ERR_OK;
}

enum err csv_next(struct csv *c, struct fault *why)
{
    enum err e = ERR_OK;
    int64_t  next_line = c->lines + 1;
    int      byte;

    do {
        c->line = c->lines + 1;
        c->cells.len = c->count = 0;
        do {
            e = read_cell(c, &byte, why);
            buf_append(&c->cells, "", 1);
            c->count++;
        } while (!e && byte != EOF && byte != row_end(c));
    } while (!e && byte != EOF && c->form != CSV_NULL && c->cells.len == c->count);
    if (byte == EOF && c->cells.len == c->count) /* no cell has text */
        c->count = 0;
    if (c->count && !c->gap && c->line > next_line)
        c->gap = next_line;
    if (!e && ferror(c->file))
        e = fault_set(why, ERR_IO, SCRATCH_ERROR, strerror(errno));
    return e ? e : check_encoding(c, why);
}
