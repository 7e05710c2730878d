/* SPDX-License-Identifier: Apache-2.0 */
/* base64.c - base64 with padding, by libcrypto. */
#include "common/base64.h"

#include <openssl/evp.h>
#include <string.h>
#include <sys/param.h>

#define DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
#define PIECE ((size_t)12 << 16) /* libcrypto's lengths are ints; a multiple of 3 bytes, and of 4 digits */

void base64_put(struct buf *out, const void *bytes, size_t len)
{
    for (size_t at = 0; at < len; at += PIECE) {
        size_t         count = MIN(len - at, PIECE);
        unsigned char *to = (unsigned char *)buf_reserve(out, (count + 2) / 3 * 4 + 1);

        out->len += (size_t)EVP_EncodeBlock(to, (const unsigned char *)bytes + at, (int)count);
    }
}

bool base64_read(const char *text, struct buf *out)
{
    size_t digits = strspn(text, DIGITS), padding = strspn(text + digits, "="), len = digits + padding;

    if (text[len] || len % 4 || padding > 2) /* libcrypto would skip blanks at the ends, and take = anywhere */
        return false;
    for (size_t at = 0; at < len; at += PIECE) {
        size_t         count = MIN(len - at, PIECE);
        unsigned char *to = (unsigned char *)buf_reserve(out, count / 4 * 3);

        (void)EVP_DecodeBlock(to, (const unsigned char *)text + at, (int)count);
        out->len += MIN(digits - at, PIECE) * 3 / 4;
    }
    return true;
}
