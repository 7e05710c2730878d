/* SPDX-License-Identifier: Apache-2.0 */
/* pieces.h - a result that lies in blobs, one or those of a job's tiles, as a result_face.
 *
 * A blob is opened when it is first read. One descriptor belongs to each
 * reader, the further ones that tiles ask for are few for all of them, so
 * that slow readers do not take the descriptors that the way to our servers
 * needs: those read longest ago are closed for others.
 *
 * With a bucket there are readers in place of descriptors. The face blocks:
 * use it only in the work of blob_try or of a stream (common/blob/reading.h).
 */
#ifndef MILLRACE_PIECES_H
#define MILLRACE_PIECES_H

#include <stdint.h>

#include "common/err.h"
#include "kinds/kind.h"

struct blob_store;
struct pieces;

#define PIECES_OPEN_MAX 64   /* of one reader */
#define PIECES_EXTRA_MAX 128 /* of all readers, beyond the first of each */

/* blob: the name of a result in one piece. blobs: borrowed, longer than the pieces live. extra: the count of
 * further descriptors, one variable for all readers. */
struct pieces *pieces_new_single(struct blob_store *blobs, _Atomic int *extra, const char *blob);

/* The results of a job's tiles; fences by their numbers. All is copied. */
struct pieces *pieces_new_tiles(struct blob_store *blobs, _Atomic int *extra, const char *parent, const char *layout,
                                const int64_t *fences, size_t count);

/* A result that is in the record; copied. */
struct pieces *pieces_new_bytes(const void *bytes, size_t len);

/* Whether the face may block: all but a result that is in the record. */
bool pieces_may_block(const struct pieces *p);

/* Borrowed; its size is 0 for a piece that is not there. */
const struct result_face *pieces_face(const struct pieces *p);

/* For the face. verified: from the record; borrowed. side: of a picture, or 0. */
void pieces_set_wanted(struct pieces *p, const char *verified, uint64_t side);

/* What became of the last blob that was opened: ERR_NO_BLOB, ERR_IO, ERR_BUCKET_DOWN (why), or ERR_OK. */
enum err pieces_fault(const struct pieces *p, struct fault *why);

/* Gives away the descriptor of a single piece that the face has opened: owned; -1 with a bucket. */
int pieces_detach(struct pieces *p);

void pieces_free(struct pieces *p); /* accepts NULL */

#endif
