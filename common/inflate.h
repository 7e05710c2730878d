/* SPDX-License-Identifier: Apache-2.0 */
/* inflate.h - decompresses a request body (Content-Encoding) or a file in pieces; hides zlib.
 *
 * Accepts gzip with one or more members, and deflate with or without the zlib header. Input is buffered until it is
 * read, and output is read in pieces, because a few bytes may expand to very many.
 *
 *   1. unpacker_new   2. unpacker_feed, and unpacker_read until *got is 0   3. unpacker_end   4. unpacker_free
 */
#ifndef MILLRACE_INFLATE_H
#define MILLRACE_INFLATE_H

#include <stddef.h>

#include "common/err.h"

struct unpacker;

#define CODINGS_ACCEPTED "gzip, deflate" /* the value of Accept-Encoding */

/* codings: the value of Content-Encoding. *out is NULL if the body is not compressed. ERR_MEDIA: an unknown coding, or
 * more than one. */
enum err unpacker_new(const char *codings, struct unpacker **out, struct fault *why) MUST_CHECK;

void unpacker_feed(struct unpacker *u, const char *bytes, size_t len); /* copies the bytes */

/* Writes up to len (> 0) decompressed bytes to out. *got is 0 if more input is needed. ERR_BODY: malformed. */
enum err unpacker_read(struct unpacker *u, char *out, size_t len, size_t *got, struct fault *why) MUST_CHECK;

/* Call it when all input was fed and read. ERR_BODY: the data is truncated. No input at all is an empty body. */
enum err unpacker_end(const struct unpacker *u, struct fault *why) MUST_CHECK;

void unpacker_free(struct unpacker *u); /* accepts NULL */

#endif
