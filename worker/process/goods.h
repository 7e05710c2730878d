/* SPDX-License-Identifier: Apache-2.0 */
/* goods.h - the blobs of one attempt: its inputs, opened, and its result, being written.
 *
 *   goods_fetch -> goods_create -> the executor writes -> goods_seal      for a job that is computed
 *   goods_list                                                           for one that falls into members
 *
 * No call waits for the blob directory. What takes time answers once by done, never from inside the call, one thing at
 * a time. goods_drop ends it at any moment: an answer that is still under way is received and thrown away, so the
 * attempt may be over long before it comes.
 */
#ifndef MILLRACE_GOODS_H
#define MILLRACE_GOODS_H

#include <stddef.h>
#include <stdint.h>

#include "common/blob/blob.h"
#include "common/store/store_worker.h"
#include "kinds/kind.h"

struct errand; /* an answer that is under way */

typedef void goods_fn(void *ctx, enum err e, const struct fault *why);

/* Zeroed: nothing is held. */
struct goods {
    struct errand       *errand; /* NULL: nothing is under way */
    struct blob_store   *store;  /* borrowed; closes what was fetched */
    int                  input_count;
    int                  inputs[INPUT_BLOBS_MAX]; /* owned descriptors, -1: not open (yet) */
    uint64_t             input_bytes[INPUT_BLOBS_MAX];
    bool                 is_blob[INPUT_BLOBS_MAX]; /* else the input is in TMPDIR */
    bool                 has_state; /* what an earlier attempt has left is there: */
    int                  state;     /* owned descriptor */
    struct blob_info     state_info;
    struct blob_writer  *writer;                  /* owned; the result while it is written */
    goods_fn            *created;                 /* with its context: the callback of goods_create */
    void                *created_ctx;
    char                 result[BLOB_NAME_BYTES]; /* its name from goods_create on, "": the result is none */
    bool                 has_scratch;             /* in place of the writer, for an output object: */
    int                  scratch;                 /* owned descriptor */
    struct store_sealed *sealed;                  /* owned: results of members that were found */
    size_t               sealed_count;
};

/* Notes the job's inputs. Returns how many of them goods_fetch has to open: not "", objects, or those that are open. */
int goods_expect(struct goods *g, const char (*names)[BLOB_NAME_BYTES], int count);

/* Opens those, and state, the blob that an earlier attempt has left; "" without. There must be something to open. done
 * gets the first error: ERR_NO_BLOB, ERR_IO, ERR_DISK_FULL. A state that is not there any more is none. */
void goods_fetch(struct goods *g, struct blob_store *b, const char (*names)[BLOB_NAME_BYTES], int count,
                 const char *state, goods_fn *done, void *ctx);

/* Takes fd as an input that is not in the blob directory. */
void goods_take_local(struct goods *g, int index, int fd, uint64_t bytes);

/* The caller owns the descriptor, and must close it on a thread. */
int goods_detach_input(struct goods *g, int index);

/* Begins the result, of so many bytes; -1: as many as come. done follows ERR_OK, when the file is open. Both may get
 * ERR_DISK_FULL and ERR_IO. */
enum err goods_create(struct goods *g, struct blob_store *b, const char *name, int64_t bytes, goods_fn *done, void *ctx,
                      struct fault *why) MUST_CHECK;

/* Begins the result anew with a copy of these bytes. ERR_DISK_FULL: nothing is begun. */
enum err goods_put(struct goods *g, struct blob_store *b, const char *name, const void *bytes, size_t len,
                   struct fault *why) MUST_CHECK;

struct blob_writer *goods_detach_result(struct goods *g); /* owned, or NULL */

/* Borrowed descriptor of the result, -1 when there is none. */
int goods_output(const struct goods *g);

/* The size of that file; -1 when there is none. Of a blob: what the executor has reported; the seal checks it. */
int64_t goods_output_bytes(const struct goods *g, uint64_t reported);

/* Makes the result durable; sum: of its bytes, by who wrote them; NULL behind goods_put. ERR_DISK_FULL, ERR_IO,
 * ERR_WRONG_STATE; ERR_INTERNAL if it has another size. */
void goods_seal(struct goods *g, const char *sum, int64_t bytes, goods_fn *done, void *ctx);

/* Finds the results of this parent's members that are sealed; those of a member that ran twice count once. */
void goods_list(struct goods *g, struct blob_store *b, const char *parent, goods_fn *done, void *ctx);

/* Whether they have a file in the blob directory, or wait for it. */
bool goods_use_directory(const struct goods *g);

/* Closes, aborts, forgets; a seal under way goes on, and what it makes is left to the sweeper. Zeroes g. */
void goods_drop(struct goods *g);

#endif
