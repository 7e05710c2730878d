/* SPDX-License-Identifier: Apache-2.0 */
/* npz.h - an operand as one array of a NumPy archive (.npz), as it arrives; hides zlib.
 *
 * Such an archive is a zip of .npy files. An operand is the array that is called like it, in a letter of either case;
 * else the first, if there is no second. Nothing is unpacked that is not used.
 *
 * archive_new, then archive_feed, any number of times, archive_end, archive_free, also after an error.
 *   ERR_BODY   no such archive, or a damaged one; no array or too many
 *   and what npy_stream.h refuses
 */
#ifndef MILLRACE_MATRIX_NPZ_H
#define MILLRACE_MATRIX_NPZ_H

#include "kinds/matrix/spec/gather.h"

struct archive;

/* g is borrowed. */
struct archive *archive_new(struct gather *g, int operand);

enum err archive_feed(struct archive *a, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Bytes that came out of packed members so far. */
uint64_t archive_unpacked(const struct archive *a);

/* The file is over: the operand is closed. */
enum err archive_end(struct archive *a, struct fault *why) MUST_CHECK;

void archive_free(struct archive *a); /* accepts NULL */

#endif
