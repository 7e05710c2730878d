/* SPDX-License-Identifier: Apache-2.0 */
/* inflate.h - a body that comes compressed (Content-Encoding), unpacked while it arrives; hides zlib.
 *
 * gzip, of one member or of several, and deflate, with the head of zlib or without it. What arrives is kept until it
 * is read, and read in pieces: a few bytes may stand for very many.
 *
 *   1. unpacker_new   2. unpacker_feed, and unpacker_read until it has no more   3. unpacker_end   4. unpacker_free
 */
#ifndef MILLRACE_INFLATE_H
#define MILLRACE_INFLATE_H

#include <stddef.h>

#include "common/err.h"

struct unpacker;

#define CODINGS_TAKEN "gzip, deflate" /* as Accept-Encoding lists them */

/* codings: the value of Content-Encoding. *out is NULL where nothing is to be undone. ERR_MEDIA: a coding that is not
 * taken, or more than one. */
enum err unpacker_new(const char *codings, struct unpacker **out, struct fault *why) MUST_CHECK;

/* The next bytes as they came; copied. */
void unpacker_feed(struct unpacker *u, const char *bytes, size_t len);

/* Writes up to len (> 0) bytes of the body to out; *got is 0 when more has to come first. ERR_BODY: malformed. */
enum err unpacker_read(struct unpacker *u, char *out, size_t len, size_t *got, struct fault *why) MUST_CHECK;

/* All has come and is read. ERR_BODY: it is cut short. A body without a single byte is an empty one. */
enum err unpacker_end(const struct unpacker *u, struct fault *why) MUST_CHECK;

void unpacker_free(struct unpacker *u); /* accepts NULL */

#endif
