/* SPDX-License-Identifier: Apache-2.0 */
/* npy_stream.h - reads an operand from a .npy file while it arrives. Numbers are passed on unchanged, or converted to a
 * supported type (npy_type.h).
 *
 * Call npy_stream_begin, npy_stream_feed any number of times, npy_stream_end, and npy_stream_free (also after an
 * error). Error messages name the form part. Besides the errors of npy.h and gather.h:
 *   ERR_BODY        the length differs from the header's, or a number fits no supported type
 *   ERR_TOO_LARGE   more bytes than upload_max */
#ifndef MILLRACE_MATRIX_NPY_STREAM_H
#define MILLRACE_MATRIX_NPY_STREAM_H

#include "kinds/matrix/spec/gather.h"
#include "kinds/matrix/spec/npy.h"

struct npy_stream {
    struct gather  *gather;
    int             operand;
    bool            has_header;
    struct buf      start; /* the header; later the bytes of an incomplete number */
    struct npy      npy;
    struct npy_type type;
    uint64_t        left; /* bytes of numbers still to come */
    uint64_t        done; /* numbers converted so far */
};

/* g is borrowed. */
void npy_stream_begin(struct npy_stream *s, struct gather *g, int operand);

enum err npy_stream_feed(struct npy_stream *s, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Call at the end of the file; closes the operand. */
enum err npy_stream_end(struct npy_stream *s, struct fault *why) MUST_CHECK;

void npy_stream_free(struct npy_stream *s);

#endif
