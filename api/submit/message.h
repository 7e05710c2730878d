/* SPDX-License-Identifier: Apache-2.0 */
/* message.h - validates the parameters and the body of a job, and builds its struct msg. */
#ifndef MILLRACE_MESSAGE_H
#define MILLRACE_MESSAGE_H

#include "api/submit/submit_impl.h"

/* One of these comes first. After message_read_head the caller calls message_feed for each piece of the body. */
enum err message_read_head(struct submit *s, struct fault *why) MUST_CHECK;
enum err message_read_spec(struct submit *s, const struct job_spec *spec, struct fault *why) MUST_CHECK;

enum err message_feed(struct submit *s, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Ends the body: fills s->input, and frees s->body. */
enum err message_read_input(struct submit *s, struct fault *why) MUST_CHECK;

/* Validates the job and fills s->msg, except traceparent and idempotency. Frees s->input and s->args. */
enum err message_build(struct submit *s, struct fault *why) MUST_CHECK;

/* Lists the input blobs that did not arrive with the job; returns their count. The caller frees the names. */
size_t message_named_blobs(const struct submit *s, char *names[INPUT_BLOBS_MAX]);

#endif
