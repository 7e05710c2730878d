/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.h - several small jobs of one kind in one message, which travels in a queue of its own.
 *
 * The message of a bundle has the kind "KIND.bundles"; created_ms is when it was sent, by the store's clock. Its body
 * has for each job the length of its packed form (msg.h), a newline, and that form, without what the bundle says for
 * all: kind, content type, epoch, copy and sender. docs/reference/protocol.md specifies it for other languages.
 */
#ifndef MILLRACE_BUNDLE_H
#define MILLRACE_BUNDLE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/job/msg.h"

#define BUNDLE_SUFFIX ".bundles"
#define BUNDLE_JOBS_MAX 256    /* in one message */
#define BUNDLE_BYTES_MAX 65536 /* of its body; a single job may be as large as a message may be */
#define BUNDLE_JOB_BYTES 512   /* that a job takes beside its body and params, about */
#define BUNDLE_RESULT_MAX 8192 /* of one job: a record takes as much */
#define BUNDLE_TYPE "application/vnd.millrace.bundle"

/* The name of the queue of a kind's bundles, behind that of all queues. */
void bundle_queue(const char *kind, char out[KIND_BYTES]);

/* Of the name of such a queue: makes that of the kind. False, and nothing is changed: it is no such queue. */
bool bundle_strip(char name[KIND_BYTES]);

/* Whether the record of this job is made before its message, as it has more than the others: an Idempotency-Key, a
 * group, options that its client has given. */
bool bundle_needs_record(const struct msg *job);

/* Whether both may travel in one bundle: it has one sender. */
bool bundle_suits(const struct msg *a, const struct msg *b);

/* Appends a job to the body of a bundle. */
void bundle_add(struct buf *body, const struct msg *job);

/* The jobs of a bundle, *count of them in an array; bundle_free releases both. Refuses the whole of it where a part
 * cannot be read: ERR_UNDECODABLE with the fault. */
enum err bundle_read(const struct msg *bundle, const char *kind, struct msg ***out, size_t *count,
                     struct fault *why) MUST_CHECK;
void     bundle_free(struct msg **jobs, size_t count);

#endif
