/* SPDX-License-Identifier: Apache-2.0 */
/* tail.c - see the header. */
#include "kinds/command/run/output/tail.h"

#include <stdbool.h>
#include <string.h>

#include "common/buf.h"
#include "common/text.h"

void tail_add(struct tail *t, const char *bytes, size_t len)
{
    if (len > TAIL_KEPT_BYTES) {
        bytes += len - TAIL_KEPT_BYTES;
        len = TAIL_KEPT_BYTES;
    }
    if (t->len + len > sizeof t->bytes) {
        memmove(t->bytes, t->bytes + t->len - TAIL_KEPT_BYTES, TAIL_KEPT_BYTES);
        t->len = TAIL_KEPT_BYTES;
    }
    memcpy(t->bytes + t->len, bytes, len);
    t->len += len;
}

static bool is_line_end(char c) { return c == '\n' || c == '\r'; }

/* Writes it as one line; returns its length. */
static size_t print_line(const struct tail *t, char out[3 * TAIL_BYTES])
{
    size_t      len = t->len < TAIL_BYTES ? t->len : TAIL_BYTES, at = 0, count;
    const char *s = t->bytes + t->len - len;
    bool        is_new_line = false;

    for (; len; s += count, len -= count) {
        count = text_character(s, len);
        if (is_line_end(*s)) {
            is_new_line = at > 0;
            count = 1;
            continue;
        }
        if (is_new_line) {
            memcpy(out + at, " | ", 3);
            at += 3;
            is_new_line = false;
        }
        if (!count || text_is_control(*s)) {
            out[at++] = *s == '\t' ? ' ' : '?';
            count = 1;
        } else {
            memcpy(out + at, s, count);
            at += count;
        }
    }
    return at;
}

void tail_print(const struct tail *t, char out[TAIL_BYTES + 1])
{
    char   line[3 * TAIL_BYTES];
    size_t len = print_line(t, line), from = len > TAIL_BYTES ? len - TAIL_BYTES : 0;

    while (from < len && ((unsigned char)line[from] & 0xc0) == 0x80)
        from++; /* not in the middle of a character */
    memcpy(out, line + from, len - from);
    out[len - from] = '\0';
}

/* Returns the length of the sequence ESC [ ... LETTER at the start of s, or 0. */
static size_t escape_len(const char *s, size_t len)
{
    size_t at = 2;

    if (len < 3 || s[0] != '\033' || s[1] != '[')
        return 0;
    while (at < len && s[at] >= ' ' && s[at] < '@')
        at++;
    return at < len && s[at] >= '@' && s[at] <= '~' ? at + 1 : 0;
}

static void put_printable(struct buf *out, const char *s, size_t len)
{
    size_t line_at = 0;
    bool   is_returned = false;

    for (size_t count; len; s += count, len -= count) {
        count = escape_len(s, len);
        if (count)
            continue;
        count = text_character(s, len);
        if (is_returned && !is_line_end(*s))
            out->len = line_at;
        is_returned = *s == '\r';
        if (*s == '\n' || (count && !text_is_control(*s)))
            buf_append(out, s, count);
        else if (*s != '\r')
            buf_text(out, *s == '\t' ? "    " : "?");
        line_at = *s == '\n' ? out->len : line_at;
        count = count ? count : 1;
    }
}

/* Returns where the last `most` bytes start: at a line if there is one, else at a character. */
static size_t start_of_last(const struct buf *text, size_t most)
{
    size_t      from;
    const char *line_end;

    if (text->len <= most)
        return 0;
    from = text->len - most;
    line_end = memchr(text->data + from - 1, '\n', most);
    if (line_end)
        return (size_t)(line_end + 1 - text->data);
    while (from < text->len && ((unsigned char)text->data[from] & 0xc0) == 0x80)
        from++;
    return from;
}

char *tail_lines(const struct tail *t, size_t most)
{
    struct buf text = {0}, last = {0};
    size_t     from;

    put_printable(&text, t->bytes, t->len);
    while (text.len && (text.data[text.len - 1] == '\n' || text.data[text.len - 1] == ' '))
        text.len--;
    from = start_of_last(&text, most);
    while (from < text.len && text.data[from] == '\n')
        from++;
    if (from < text.len)
        buf_append(&last, text.data + from, text.len - from);
    buf_free(&text);
    return buf_detach(&last);
}
