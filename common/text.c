/* SPDX-License-Identifier: Apache-2.0 */
/* text.c - see the header. */
#include "common/text.h"

#include <string.h>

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
        return fault_set(why, ERR_PARAM, "%.64s is too long: it has %zu bytes, and may have %zu", name, strlen(text),
                         most);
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

/* U+0080 to U+009F; U+009B is as good as ESC [. */
static bool is_high_control(const char *text) { return *text == '\xc2' && (unsigned char)text[1] - 0x80u < 0x20; }

void text_tame(char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (text_is_control(text[i]))
            text[i] = '?';
        else if (i + 1 < len && is_high_control(text + i))
            text[i] = text[i + 1] = '?';
}
