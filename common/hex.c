/* SPDX-License-Identifier: Apache-2.0 */
/* hex.c - see the header. */
#include "common/hex.h"

void hex_write(char *out, const void *bytes, size_t len)
{
    static const char digits[] = "0123456789abcdef";

    for (const unsigned char *byte = bytes; len; len--, byte++) {
        *out++ = digits[*byte >> 4];
        *out++ = digits[*byte & 15];
    }
    *out = '\0';
}

void hex_put(struct buf *out, const void *bytes, size_t len)
{
    hex_write(buf_reserve(out, 2 * len + 1), bytes, len);
    out->len += 2 * len;
}

void hex_read(void *out, const char *hex, size_t len)
{
    for (unsigned char *byte = out; len; len--, hex += 2)
        *byte++ = (unsigned char)(hex_value(hex[0]) * 16 + hex_value(hex[1]));
}

int hex_value(char c)
{
    return c >= '0' && c <= '9'   ? c - '0'
           : c >= 'a' && c <= 'f' ? c - 'a' + 10
           : c >= 'A' && c <= 'F' ? c - 'A' + 10
                                  : -1;
}
