/* SPDX-License-Identifier: Apache-2.0 */
/* encoding.h - decodes text as editors, spreadsheets and shells save it.
 *
 * UTF-16 of either byte order, with or without a byte-order mark (BOM), becomes UTF-8. Other input passes through,
 * minus a UTF-8 BOM. Start with a zeroed struct, call encoding_feed any number of times, then encoding_end. */
#ifndef MILLRACE_ENCODING_H
#define MILLRACE_ENCODING_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

#define ENCODING_START 3 /* bytes needed for detection */
#define ENCODING_MARK "\xef\xbb\xbf"

struct encoding {
    enum { ENCODING_UNKNOWN, ENCODING_BYTES, ENCODING_LITTLE, ENCODING_BIG } is;
    unsigned char held[ENCODING_START + 1]; /* buffered: the first bytes, or half a UTF-16 unit */
    size_t        held_len;
    unsigned      high; /* the first half of a surrogate pair, or 0 */
};

typedef enum err encoding_fn(void *ctx, const char *text, size_t len, struct fault *why);

/* Passes the decoded text to `to`, in pieces; stops at the first error. */
enum err encoding_feed(struct encoding *e, const char *bytes, size_t len, encoding_fn *to, void *ctx,
                       struct fault *why) MUST_CHECK;

/* Ends the input and flushes the buffered bytes. An odd last byte of UTF-16 is dropped. */
enum err encoding_end(struct encoding *e, encoding_fn *to, void *ctx, struct fault *why) MUST_CHECK;

/* An encoding_fn that appends to the struct buf ctx, and never fails. */
enum err encoding_append(void *ctx, const char *text, size_t len, struct fault *why);

/* Length of the UTF-8 BOM at the start of text, or 0. Files joined with cat have one before each part. */
size_t encoding_mark_len(const char *text, size_t len);

#endif
