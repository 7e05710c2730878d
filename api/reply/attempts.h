/* SPDX-License-Identifier: Apache-2.0 */
/* attempts.h - each run of a job, and how it ended. */
#ifndef MILLRACE_REPLY_ATTEMPTS_H
#define MILLRACE_REPLY_ATTEMPTS_H

#include "api/gateway.h"

/* Appends ,"attempts":[..] if there were any. */
void attempts_put(const struct record *record, struct buf *out);

#endif
