/* SPDX-License-Identifier: Apache-2.0 */
/* base64.c - base64 with padding. */
#include "common/base64.h"

#include <stdint.h>
#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_put(struct buf *out, const void *bytes, size_t len)
{
    const unsigned char *in = bytes;

    for (size_t i = 0; i < len; i += 3) {
        size_t   rest = len - i;
        uint32_t word = (uint32_t)in[i] << 16 | (rest > 1 ? (uint32_t)in[i + 1] << 8 : 0) | (rest > 2 ? in[i + 2] : 0);
        char     text[4] = {digits[word >> 18], digits[word >> 12 & 63], digits[word >> 6 & 63], digits[word & 63]};

        if (rest < 3)
            text[3] = '=';
        if (rest < 2)
            text[2] = '=';
        buf_append(out, text, sizeof text);
    }
}

bool base64_read(const char *text, struct buf *out)
{
    size_t        len = strlen(text), padding = 0;
    unsigned char values[256] = {0}; /* of each digit, plus 1 */

    if (len % 4)
        return false;
    for (size_t i = 0; digits[i]; i++)
        values[(unsigned char)digits[i]] = (unsigned char)(i + 1);
    while (padding < 2 && padding < len && text[len - padding - 1] == '=')
        padding++;
    for (size_t i = 0; i < len; i += 4) {
        size_t   count = i + 4 == len ? 4 - padding : 4;
        uint32_t word = 0;
        char     bytes[3];

        for (size_t k = 0; k < 4; k++) {
            uint32_t value = k < count ? values[(unsigned char)text[i + k]] : 1;

            if (!value)
                return false;
            word = word << 6 | (value - 1);
        }
        bytes[0] = (char)(word >> 16);
        bytes[1] = (char)(word >> 8);
        bytes[2] = (char)word;
        buf_append(out, bytes, count - 1);
    }
    return true;
}
