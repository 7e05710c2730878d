/* SPDX-License-Identifier: Apache-2.0 */
/* textfile.c - reads text files and normalises their encoding and line ends. */
#include "common/textfile.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/encoding.h"
#include "common/text.h"

#define CHUNK_BYTES 65536 /* what a pipe holds */
#define KEY_FILE_MAX 65536
#define BLANKS " \t\r\n\v\f"

static void decode(struct buf *text)
{
    struct encoding encoding = {0};
    struct buf      out = {0};

    if (encoding_feed(&encoding, text->data, text->len, encoding_append, &out, NULL) ||
        encoding_end(&encoding, encoding_append, &out, NULL))
        abort(); /* encoding_append does not fail */
    buf_free(text);
    *text = out;
}

void textfile_plain(struct buf *text)
{
    size_t to = 0;

    decode(text);
    for (size_t from = 0; from < text->len; from++) {
        char c = text->data[from];

        if (c == '\r' && from + 1 < text->len && text->data[from + 1] == '\n')
            continue;
        text->data[to++] = c == '\r' ? '\n' : c;
    }
    text->len = to;
    buf_reserve(text, 1)[0] = '\0';
}

void textfile_split_objects(struct buf *text, size_t from)
{
    for (char *brace; from < text->len && (brace = memchr(text->data + from, '{', text->len - from));) {
        char *blanks = brace;

        while (blanks > text->data && blanks[-1] && strchr(" \t\r", blanks[-1]))
            blanks--;
        if (blanks > text->data && blanks[-1] == '}' && memchr(blanks, '\r', (size_t)(brace - blanks)))
            brace[-1] = '\n';
        from = (size_t)(brace + 1 - text->data);
    }
}

enum err textfile_check(const struct buf *text, const char *name, struct fault *why)
{
    int line = 1;

    for (size_t at = 0, len; at < text->len; at += len) {
        len = text_character(text->data + at, text->len - at);
        if (!len)
            return fault_set(why, ERR_CONFIG, "%.180s, line %d: not UTF-8 (byte 0x%02x); save the file as UTF-8", name,
                             line, (unsigned char)text->data[at]);
        line += text->data[at] == '\n';
    }
    return ERR_OK;
}

static enum err refuse(const char *name, const char *what, struct fault *why)
{
    return fault_set(why, ERR_CONFIG, "%.180s: %s", name, what);
}

/* True once text holds a complete non-blank line, in any encoding. */
static bool has_line(const struct buf *text)
{
    for (size_t i = 0, seen = 0; i < text->len; i++) {
        if (seen && text->data[i] == '\n')
            return true;
        seen |= text->data[i] > ' ';
    }
    return false;
}

/* Reads fd until its end, or until is_enough. Returns 0 or an errno: EFBIG beyond max bytes. */
static int append_all(int fd, size_t max, bool (*is_enough)(const struct buf *text), struct buf *out)
{
    for (;;) {
        ssize_t got = read(fd, buf_reserve(out, CHUNK_BYTES), CHUNK_BYTES);

        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return errno;
        out->len += (size_t)got;
        if (!got || (is_enough && is_enough(out)))
            return 0;
        if (out->len > max)
            return EFBIG;
    }
}

int read_to_end(int fd, size_t max, struct buf *out) { return append_all(fd, max, NULL, out); }

/* Callers treat the text as a C string, and would miss whatever follows a NUL. */
static enum err check_no_nul(const struct buf *text, const char *name, struct fault *why)
{
    int line = 1;

    if (strlen(text->data) == text->len)
        return ERR_OK;
    for (const char *at = text->data; *at; at++)
        line += *at == '\n';
    return fault_set(why, ERR_CONFIG, "%.180s, line %d: a NUL byte; save the file as UTF-8 text", name, line);
}

enum err textfile_read_from(int fd, const char *name, size_t max, struct buf *out, struct fault *why)
{
    int fault = read_to_end(fd, max, out);

    if (fault)
        return refuse(name, strerror(fault), why);
    textfile_plain(out);
    return check_no_nul(out, name, why);
}

enum err textfile_read(const char *path, size_t max, struct buf *out, struct fault *why)
{
    int      fd = open(path, O_RDONLY | O_CLOEXEC);
    enum err e;

    if (fd < 0)
        return refuse(path, strerror(errno), why);
    e = textfile_read_from(fd, path, max, out, why);
    close(fd);
    return e;
}

enum err textfile_read_key(const char *path, char **key, struct fault *why)
{
    struct buf text = {0};
    int        fd = open(path, O_RDONLY | O_CLOEXEC), number = 0;
    int        fault = fd < 0 ? errno : append_all(fd, KEY_FILE_MAX, has_line, &text);
    char      *rest, *line;

    if (fd >= 0)
        close(fd);
    if (!fault) {
        textfile_plain(&text);
        rest = text.data;
        line = text_next_line(&rest, &number);
        *key = xstrdup(line ? line : "");
    }
    buf_free(&text);
    return fault ? refuse(path, strerror(fault), why) : ERR_OK;
}

static char *trim(char *text)
{
    size_t len;

    text += strspn(text, BLANKS);
    for (len = strlen(text); len && strchr(BLANKS, text[len - 1]);)
        len--;
    text[len] = '\0';
    return text;
}

char *text_next_line(char **rest, int *number)
{
    while (*rest) {
        char *line = trim(strsep(rest, "\n"));

        ++*number;
        if (*line)
            return line;
    }
    return NULL;
}

char *text_next_word(char **rest)
{
    while (*rest) {
        char *word = strsep(rest, "," BLANKS);

        if (*word)
            return word;
    }
    return NULL;
}
