/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.h - several small jobs of one kind in one AMQP message, which has a queue of its own.
 *
 * The message has the kind "KIND.bundles"; created_ms is the time of publishing by the store's clock. For each job the
 * body has the length of its packed form (msg.h), a newline, and that form without the fields shared by all jobs: kind,
 * content type, epoch, copy and sender. */
#ifndef MILLRACE_BUNDLE_H
#define MILLRACE_BUNDLE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/job/msg.h"

#define BUNDLE_SUFFIX ".bundles"
#define BUNDLE_JOBS_MAX 256      /* in one message */
#define BUNDLE_BYTES_MAX 1048576 /* of the body */
#define BUNDLE_JOB_BYTES 512     /* approximate size of a job without body and params */
#define BUNDLE_RESULT_MAX 8192   /* per job: the most that a record holds */
#define BUNDLE_SMALL_BYTES 16384 /* of a job that needs no record before its bundle */
#define BUNDLE_TYPE "application/vnd.millrace.bundle"

/* A large job gets a record before its bundle is published, with its parameters and estimate. */
static inline bool bundle_is_large_job(const struct msg *m)
{
    return m->body_len + BUNDLE_JOB_BYTES > BUNDLE_SMALL_BYTES;
}

/* Writes the name of a kind's bundle queue, without the prefix of all queues. */
void bundle_queue(const char *kind, char out[KIND_BYTES]);

/* Turns the name of a bundle queue into its kind. Returns false, and changes nothing, for any other name. */
bool bundle_strip(char name[KIND_BYTES]);

/* True if the job's record must be created before publishing: the job has an Idempotency-Key, a group or any option
 * but the sender. */
bool bundle_needs_record(const struct msg *job);

/* True if both jobs have the same sender, so that they may share a bundle. */
bool bundle_has_same_sender(const struct msg *a, const struct msg *b);

/* Appends a job to the body of a bundle. */
void bundle_add(struct buf *body, const struct msg *job);

/* Decodes a bundle into an array of *count jobs; release it with bundle_free. ERR_UNDECODABLE if any job is
 * malformed. */
enum err bundle_read(const struct msg *bundle, const char *kind, struct msg ***out, size_t *count,
                     struct fault *why) MUST_CHECK;
void     bundle_free(struct msg **jobs, size_t count);

#endif
