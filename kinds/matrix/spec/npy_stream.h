/* SPDX-License-Identifier: Apache-2.0 */
/* npy_stream.h - an operand as a NumPy file, as it arrives: its header is collected, its numbers go on as they come, or as
 * the type that holds them (npy_type.h).
 *
 * binary_begin, then binary_feed, any number of times, binary_end, binary_free, also after an error. The faults name
 * the part of the form. ERR_BODY, ERR_SHAPE   what npy.h refuses; another length than the header says; a number that no
 * type here holds ERR_TOO_LARGE         more bytes than upload_max and what gather.h refuses
 */
#ifndef MILLRACE_MATRIX_NPY_STREAM_H
#define MILLRACE_MATRIX_NPY_STREAM_H

#include "kinds/matrix/spec/gather.h"
#include "kinds/matrix/spec/npy.h"

struct binary {
    struct gather *gather;
    int            operand;
    bool           has_header;
    struct buf     start; /* the header; then the bytes of a number that is not whole yet */
    struct npy     npy;
    struct wire    wire;
    uint64_t       left; /* bytes of numbers that are still to come */
    uint64_t       done; /* numbers that were converted */
};

/* g is borrowed. */
void binary_begin(struct binary *b, struct gather *g, int operand);

enum err binary_feed(struct binary *b, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* The file is over: the operand is closed. */
enum err binary_end(struct binary *b, struct fault *why) MUST_CHECK;

void binary_free(struct binary *b);

#endif
