/* SPDX-License-Identifier: Apache-2.0 */
/* npy_type.h - converts NumPy's other element types losslessly to an enum dtype: bool, signed and unsigned integers of
 * 8 to 64 bits, float16, and the big-endian form of every type. Only uint64 has values that do not fit. */
#ifndef MILLRACE_MATRIX_NPY_TYPE_H
#define MILLRACE_MATRIX_NPY_TYPE_H

#include <stdbool.h>
#include <stddef.h>

#include "kinds/matrix/spec/matrix.h"

#define NPY_TYPES_SUPPORTED "use bool, integers of up to 64 bits, float16, float32 or float64"

struct npy_type {
    size_t     bytes; /* of a number */
    enum dtype dtype; /* the type after conversion */
    char       kind;  /* NumPy's type character: b, i, u, f */
    bool       is_big_endian;
};

/* Parses a NumPy type string such as "<u2"; false if it is not supported. */
bool npy_type_read(const char *descr, size_t len, struct npy_type *out);

/* True if the numbers need no conversion. */
bool npy_type_is_plain(const struct npy_type *t);

/* Converts count numbers to t->dtype. Returns how many were converted: fewer only if a uint64 does not fit. */
size_t npy_type_convert(const struct npy_type *t, const char *from, size_t count, char *to);

#endif
