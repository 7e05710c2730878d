/* SPDX-License-Identifier: Apache-2.0 */
/* stored.h - operands that are NumPy files in a blob or an object, and are described by their headers. */
#ifndef MILLRACE_STORED_H
#define MILLRACE_STORED_H

#include "kinds/matrix/spec/matrix.h"

struct stored {
    char        letter;      /* A or B */
    const char *what, *name; /* for faults: "blob" or "object", and which */
    const void *start;       /* its first `len` bytes: NPY_HEADER_MAX, or all */
    size_t      len;
    uint64_t    size;
};

/* Sets the shape, dtype, order and offset of the operand. ERR_BODY. */
enum err stored_read(const struct stored *file, struct operand *out, struct fault *why) MUST_CHECK;

/* The kind's `bind`. */
enum err stored_bind(const struct input_objects *objects, const struct buf *starts, struct args *args, json_t *refs,
                     struct fault *why) MUST_CHECK;

#endif
