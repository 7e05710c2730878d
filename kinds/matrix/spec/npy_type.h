/* SPDX-License-Identifier: Apache-2.0 */
/* npy_type.h - numbers of NumPy's other types, made into one of enum dtype that holds each of them exactly: bool, integers
 * of 8 to 64 bits with or without a sign, float16, and all of these and ours in big-endian order.
 *
 * Only uint64 may have numbers that fit none.
 */
#ifndef MILLRACE_MATRIX_NPY_TYPE_H
#define MILLRACE_MATRIX_NPY_TYPE_H

#include <stdbool.h>
#include <stddef.h>

#include "kinds/matrix/spec/matrix.h"

#define WIRE_TAKEN "taken are bool, integers of up to 64 bits, float16, float32 and float64"

struct wire {
    size_t     bytes; /* of a number */
    enum dtype dtype; /* what it becomes */
    char       kind;  /* as NumPy has it: b, i, u, f */
    bool       is_big_endian;
};

/* Reads NumPy's name of a type, such as "<u2"; false: it is none of these. */
bool wire_read(const char *descr, size_t len, struct wire *out);

/* Whether the numbers are used as they come. */
bool wire_is_plain(const struct wire *w);

/* Converts count numbers into as many of w->dtype; returns how many fit: all, but for uint64. */
size_t wire_convert(const struct wire *w, const char *from, size_t count, char *to);

#endif
