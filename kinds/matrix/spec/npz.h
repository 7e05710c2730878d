/* SPDX-License-Identifier: Apache-2.0 */
/* npz.h - reads an operand from a NumPy archive (.npz, a zip of .npy files) while it arrives; hides zlib.
 *
 * The operand is the array named after it (A or B, in either case), or else the only array. Unused members are not
 * decompressed.
 *
 * Call npz_new, npz_feed any number of times, npz_end, and npz_free (also after an error). ERR_BODY: not such an
 * archive, a damaged one, no array or too many; and the errors of npy_stream.h. */
#ifndef MILLRACE_MATRIX_NPZ_H
#define MILLRACE_MATRIX_NPZ_H

#include "kinds/matrix/spec/gather.h"

struct npz;

/* g is borrowed. */
struct npz *npz_new(struct gather *g, int operand);

enum err npz_feed(struct npz *a, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Returns the number of bytes decompressed so far. */
uint64_t npz_unpacked(const struct npz *a);

/* Call at the end of the file; closes the operand. */
enum err npz_end(struct npz *a, struct fault *why) MUST_CHECK;

void npz_free(struct npz *a); /* accepts NULL */

#endif
