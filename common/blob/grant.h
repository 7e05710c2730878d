/* SPDX-License-Identifier: Apache-2.0 */
/* grant.h - what a gateway does for a worker that moves a blob to or from the bucket with signed URLs.
 *
 *   download:  read
 *   upload:    begin -> part, for each further URL of several parts -> complete, or abort
 *   removal:   delete
 */
#ifndef MILLRACE_BLOB_GRANT_H
#define MILLRACE_BLOB_GRANT_H

#include "common/blob/reading.h"
#include "common/buf.h"

struct blob_grant;

/* Reads a worker's request, a JSON object. *size: of the blob that it begins, else 0. ERR_PARAM, ERR_JSON. */
enum err blob_grant_new(struct blob_store *b, const char *name, const char *text, size_t len, struct blob_grant **out,
                        int64_t *size, struct fault *why) MUST_CHECK;

/* If so, the caller must check that the blob is a checkpoint. */
bool blob_grant_deletes(const struct blob_grant *g);

/* Fails with ERR_DISK_FULL (the quota), ERR_NO_BLOB (nothing to complete), ERR_BUCKET_DOWN or ERR_IO. */
void blob_grant_run(struct blob_grant *g, blob_worked_fn *done, void *ctx);

/* After a run without an error: the JSON for the worker, which the caller may take. It must not be logged. */
struct buf *blob_grant_answer(struct blob_grant *g);

void blob_grant_free(struct blob_grant *g); /* accepts NULL */

#endif
