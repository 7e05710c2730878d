/* SPDX-License-Identifier: Apache-2.0 */
/* text.c - see the header. */
#include "common/text.h"

#include <ctype.h>
#include <string.h>

#include "common/buf.h"

size_t text_character(const char *text, size_t len)
{
    const unsigned char *s = (const unsigned char *)text;
    size_t               more = *s < 0x80 ? 0 : *s < 0xe0 ? 1 : *s < 0xf0 ? 2 : 3;
    unsigned             second_min = *s == 0xe0 ? 0xa0 : *s == 0xf0 ? 0x90 : 0x80;
    unsigned             second_max = *s == 0xed ? 0x9f : *s == 0xf4 ? 0x8f : 0xbf;

    if ((*s >= 0x80 && *s < 0xc2) || *s > 0xf4 || more >= len)
        return 0;
    for (size_t i = 1; i <= more; i++)
        if (s[i] < (i == 1 ? second_min : 0x80) || s[i] > (i == 1 ? second_max : 0xbf))
            return 0;
    return more + 1;
}

size_t text_unfinished(const char *text, size_t len)
{
    for (size_t back = 1; back <= 3 && back <= len; back++) {
        unsigned char c = (unsigned char)text[len - back];
        size_t        needed = c < 0xc2 || c > 0xf4 ? 1 : c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;

        if ((c & 0xc0) != 0x80)
            return needed > back ? back : 0;
    }
    return 0;
}

size_t text_put_character(uint32_t c, char out[4])
{
    int len = c < 0x80 ? 1 : c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;

    for (int i = len - 1; i > 0; i--, c >>= 6)
        out[i] = (char)(0x80 | (c & 0x3f));
    out[0] = (char)(len == 1 ? c : (0xf00U >> len & 0xff) | c);
    return (size_t)len;
}

bool text_is_control(char c) { return (unsigned char)c < 0x20 || c == 0x7f; }

enum err text_check(const char *name, const char *text, size_t most, const char *allowed, struct fault *why)
{
    if (strlen(text) > most)
        return fault_set(why, ERR_TEXT_LENGTH, "%.64s is too long: it has %zu bytes, and may have %zu", name,
                         strlen(text), most);
    for (size_t at = 0, len; text[at]; at += len) {
        unsigned byte = (unsigned char)text[at];

        len = text_character(text + at, TEXT_ENDED);
        if (!len)
            return fault_set(why, ERR_PARAM, "%.64s is not UTF-8: byte %zu is 0x%02x; send it as UTF-8", name, at + 1,
                             byte);
        if (text_is_control(text[at]) && !strchr(allowed, text[at]))
            return fault_set(why, ERR_PARAM, "%.64s has %s at byte %zu; remove it, control characters are not allowed",
                             name,
                             strchr("\r\n", text[at]) ? "a line end"
                             : byte == '\t'           ? "a tab"
                                                      : "an invisible code",
                             at + 1);
    }
    return ERR_OK;
}

/* The code of a character of len bytes that steers a terminal, although JSON allows it as it is; 0 for any other.
 * U+009B is as good as ESC [, U+2028 ends a line, and behind U+202E "gpj.exe" reads "exe.jpg". */
static unsigned steering_code(const char *text, size_t len)
{
    const unsigned char *s = (const unsigned char *)text;
    unsigned             code = len == 1                 ? *s
                                : len == 2 && *s == 0xc2 ? s[1]
                                : len == 3 && *s == 0xe2 ? 0x2000 | (s[1] & 0x3fU) << 6 | (s[2] & 0x3fU)
                                                         : 0;
    bool                 is_control = code >= 0x7f && code < 0xa0;

    return is_control || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069) ? code : 0;
}

void text_tame(char *text, size_t len)
{
    for (size_t i = 0, count; i < len; i += count ? count : 1) {
        count = text_character(text + i, len - i);
        if (text_is_control(text[i]) || steering_code(text + i, count ? count : 1)) /* also as a byte of no UTF-8 */
            memset(text + i, '?', count ? count : 1);
    }
}

void text_tame_lines(char *text, size_t len)
{
    for (size_t start = 0, at = 0; at <= len; at++)
        if (at == len || text[at] == '\n' || text[at] == '\t' ||
            (text[at] == '\r' && at + 1 < len && text[at + 1] == '\n')) {
            text_tame(text + start, at - start);
            start = at + 1;
        }
}

void text_write_json(FILE *to, const char *json, size_t len)
{
    size_t written = 0;

    for (size_t i = 0, count; i < len; i += count ? count : 1) {
        unsigned code;

        count = text_character(json + i, len - i);
        code = steering_code(json + i, count);
        if (!code)
            continue;
        fwrite(json + written, 1, i - written, to);
        fprintf(to, "\\u%04x", code);
        written = i + count;
    }
    if (written < len)
        fwrite(json + written, 1, len - written, to);
}

char *text_without_numbers(const char *text)
{
    struct buf out = {0};

    while (*text) {
        bool is_number = isdigit((unsigned char)text[*text == '-']);

        buf_append(&out, is_number ? "#" : text, 1);
        text += is_number ? strspn(text, "0123456789.e+-") : 1;
    }
    return buf_detach(&out);
}
