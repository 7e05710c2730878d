/* SPDX-License-Identifier: Apache-2.0 */
/* previews.c - searches for JPEG markers and long runs of base64. */
#include "kinds/image/run/metadata/previews.h"

#include <string.h>

#include "kinds/image/run/metadata/jpeg.h"

#define WORD_MIN 56  /* characters: encoders wrap lines at 60 to 76, and no natural word is this long */
#define GAP_MAX 2    /* bytes between two lines */
#define TEXT_MIN 240 /* characters in such words together: no recognisable image is shorter */

static bool is_base64(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '+' || c == '/' ||
           c == '=';
}

bool previews_in_text(const char *text, size_t len)
{
    size_t sum = 0, word = 0;

    for (size_t i = 0; i < len && sum < TEXT_MIN; i++) {
        word = is_base64(text[i]) ? word + 1 : 0;
        if (word >= WORD_MIN)
            sum += word == WORD_MIN ? WORD_MIN : 1;
    }
    return sum >= TEXT_MIN;
}

/* Finds the first JPEG file from *at on, and moves *at to it. Returns its length, or 0. */
static size_t find_jpeg(const unsigned char *bytes, size_t len, size_t *at)
{
    while (*at < len) {
        const unsigned char *next = memchr(bytes + *at, 0xff, len - *at);
        size_t               found;

        if (!next)
            return 0;
        *at = (size_t)(next - bytes);
        found = jpeg_length(next, len - *at);
        if (found)
            return found;
        ++*at;
    }
    return 0;
}

bool previews_within(const void *bytes, size_t len)
{
    size_t at = 0;

    return find_jpeg(bytes, len, &at) || previews_in_text(bytes, len);
}

static void blank_texts(char *bytes, size_t len)
{
    size_t start = 0, end = 0, sum = 0, word = 0; /* a run of adjacent lines; word: the current line */

    for (size_t i = 0; i <= len; i++) {
        if (i < len && is_base64(bytes[i])) {
            word++;
            continue;
        }
        if (word >= WORD_MIN) {
            if (i - word > end + GAP_MAX)
                sum = 0;
            if (!sum)
                start = i - word;
            sum += word;
            end = i;
            if (sum >= TEXT_MIN) {
                memset(bytes + start, ' ', end - start);
                start = end;
            }
        }
        word = 0;
    }
}

void previews_wipe(struct buf *b, size_t from)
{
    size_t len;

    blank_texts(b->data + from, b->len > from ? b->len - from : 0);
    while ((len = find_jpeg((unsigned char *)b->data, b->len, &from))) {
        memset(b->data + from, 0, len);
        if (from + len == b->len)
            b->len = from;
    }
}
