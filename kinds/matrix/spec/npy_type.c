/* SPDX-License-Identifier: Apache-2.0 */
/* npy_type.c - the table of types, and their conversion. */
#include "kinds/matrix/spec/npy_type.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

static const struct npy_type types[] = {
    {1, DTYPE_I4, 'b', false}, {1, DTYPE_I4, 'i', false}, {1, DTYPE_I4, 'u', false}, {2, DTYPE_I4, 'i', false},
    {2, DTYPE_I4, 'u', false}, {4, DTYPE_I4, 'i', false}, {4, DTYPE_I8, 'u', false}, {8, DTYPE_I8, 'i', false},
    {8, DTYPE_I8, 'u', false}, {2, DTYPE_F4, 'f', false}, {4, DTYPE_F4, 'f', false}, {8, DTYPE_F8, 'f', false},
};

bool npy_type_read(const char *descr, size_t len, struct npy_type *out)
{
    static const char orders[] = "<>|";

    if (len != 3 || !memchr(orders, descr[0], sizeof orders - 1))
        return false;
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (types[i].kind != descr[1] || types[i].bytes != (size_t)(descr[2] - '0'))
            continue;
        if (descr[0] == '|' && types[i].bytes > 1) /* "|" means no byte order, which needs a one-byte type */
            return false;
        *out = types[i];
        out->is_big_endian = descr[0] == '>' && out->bytes > 1;
        return true;
    }
    return false;
}

bool npy_type_is_plain(const struct npy_type *t)
{
    return !t->is_big_endian && t->kind == dtype_name(t->dtype)[0] && t->bytes == dtype_bytes(t->dtype);
}

/* One number's bits in host byte order. */
static uint64_t read_bits(const struct npy_type *t, const char *from)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < t->bytes; i++)
        bits |= (uint64_t)(unsigned char)from[i] << 8 * (t->is_big_endian ? t->bytes - 1 - i : i);
    return bits;
}

static float read_half(uint64_t bits)
{
    int   exponent = (int)(bits >> 10 & 31);
    float part = (float)(bits & 1023), size;

    if (exponent == 31)
        size = part != 0 ? NAN : INFINITY;
    else
        size = exponent ? ldexpf(part + 1024, exponent - 25) : ldexpf(part, -24);
    return bits >> 15 ? -size : size;
}

size_t npy_type_convert(const struct npy_type *t, const char *from, size_t count, char *to)
{
    size_t   size = dtype_bytes(t->dtype);
    unsigned spare = t->bytes ? (unsigned)(64 - 8 * t->bytes) : 0;

    for (size_t i = 0; i < count; i++) {
        uint64_t bits = read_bits(t, from + i * t->bytes);
        float    half;

        if (t->kind == 'u' && bits > INT64_MAX)
            return i;
        if (t->kind == 'b')
            bits = bits != 0;
        if (t->kind == 'i') /* sign extension */
            bits = (uint64_t)((int64_t)(bits << spare) >> spare);
        if (t->kind == 'f' && t->bytes == 2) {
            half = read_half(bits);
            memcpy(&bits, &half, sizeof half);
        }
        memcpy(to + i * size, &bits, size); /* little-endian, as matrix.h asserts */
    }
    return count;
}
