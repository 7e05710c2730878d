/* SPDX-License-Identifier: Apache-2.0 */
/* tar.c - the blocks of a tar that surround its files. */
#include "api/groups/tar.h"

#include <stdio.h>
#include <string.h>

#define TAR_BYTES 512 /* of a block */

static void put_octal(char *field, size_t size, uint64_t value)
{
    for (size_t i = size - 1; i-- > 0; value /= 8)
        field[i] = (char)('0' + value % 8);
}

static void put_zeros(struct buf *out, size_t len)
{
    memset(buf_reserve(out, len), 0, len);
    out->len += len;
}

void tar_put_header(struct buf *out, const char *name, uint64_t size, int64_t time_s)
{
    char    *head = buf_reserve(out, TAR_BYTES);
    unsigned sum = 0;

    memset(head, 0, TAR_BYTES);
    snprintf(head, 100, "%s", name);
    put_octal(head + 100, 8, 0644);
    put_octal(head + 108, 8, 0);
    put_octal(head + 116, 8, 0);
    if (size >> 33) {
        head[124] = (char)0x80;
        for (int i = 0; i < 8; i++)
            head[135 - i] = (char)(size >> 8 * i);
    } else {
        put_octal(head + 124, 12, size);
    }
    put_octal(head + 136, 12, (uint64_t)time_s);
    head[156] = '0';
    strcpy(head + 257, "ustar"); /* and version 00 */
    head[263] = head[264] = '0';
    memset(head + 148, ' ', 8);
    for (int i = 0; i < TAR_BYTES; i++)
        sum += (unsigned char)head[i];
    put_octal(head + 148, 7, sum);
    out->len += TAR_BYTES;
}

void tar_put_padding(struct buf *out, uint64_t size) { put_zeros(out, (size_t)(-size % TAR_BYTES)); }

void tar_put_end(struct buf *out) { put_zeros(out, (size_t)2 * TAR_BYTES); }
