/* SPDX-License-Identifier: Apache-2.0 */
/* attempts.h - the attempts of a job as JSON: when and where each ran, and how it ended. */
#ifndef MILLRACE_REPLY_ATTEMPTS_H
#define MILLRACE_REPLY_ATTEMPTS_H

struct buf;
struct record;

/* Appends ,"attempts":[..], the oldest first, or nothing if the job never started. */
void attempts_put(const struct record *record, struct buf *out);

#endif
