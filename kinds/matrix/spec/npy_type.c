/* SPDX-License-Identifier: Apache-2.0 */
/* npy_type.c - see the header. */
#include "kinds/matrix/spec/npy_type.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

static const struct wire wires[] = {
    {1, DTYPE_I4, 'b', false}, {1, DTYPE_I4, 'i', false}, {1, DTYPE_I4, 'u', false}, {2, DTYPE_I4, 'i', false},
    {2, DTYPE_I4, 'u', false}, {4, DTYPE_I4, 'i', false}, {4, DTYPE_I8, 'u', false}, {8, DTYPE_I8, 'i', false},
    {8, DTYPE_I8, 'u', false}, {2, DTYPE_F4, 'f', false}, {4, DTYPE_F4, 'f', false}, {8, DTYPE_F8, 'f', false},
};

bool wire_read(const char *descr, size_t len, struct wire *out)
{
    static const char orders[] = "<>|";

    if (len != 3 || !memchr(orders, descr[0], sizeof orders - 1))
        return false;
    for (size_t i = 0; i < sizeof wires / sizeof *wires; i++) {
        if (wires[i].kind != descr[1] || wires[i].bytes != (size_t)(descr[2] - '0'))
            continue;
        if (descr[0] == '|' && wires[i].bytes > 1) /* it has an order */
            return false;
        *out = wires[i];
        out->is_big_endian = descr[0] == '>' && out->bytes > 1;
        return true;
    }
    return false;
}

bool wire_is_plain(const struct wire *w)
{
    return !w->is_big_endian && w->kind == dtype_name(w->dtype)[0] && w->bytes == dtype_bytes(w->dtype);
}

/* One number as bits, the lowest first. */
static uint64_t read_bits(const struct wire *w, const char *from)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < w->bytes; i++)
        bits |= (uint64_t)(unsigned char)from[i] << 8 * (w->is_big_endian ? w->bytes - 1 - i : i);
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

size_t wire_convert(const struct wire *w, const char *from, size_t count, char *to)
{
    size_t   size = dtype_bytes(w->dtype);
    unsigned spare = w->bytes ? (unsigned)(64 - 8 * w->bytes) : 0;

    for (size_t i = 0; i < count; i++) {
        uint64_t bits = read_bits(w, from + i * w->bytes);
        float    half;

        if (w->kind == 'u' && bits > INT64_MAX)
            return i;
        if (w->kind == 'b')
            bits = bits != 0;
        if (w->kind == 'i') /* the sign fills what is above */
            bits = (uint64_t)((int64_t)(bits << spare) >> spare);
        if (w->kind == 'f' && w->bytes == 2) {
            half = read_half(bits);
            memcpy(&bits, &half, sizeof half);
        }
        memcpy(to + i * size, &bits, size); /* little-endian, as matrix.h asserts */
    }
    return count;
}
