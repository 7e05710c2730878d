/* SPDX-License-Identifier: Apache-2.0 */
/* batch.h - POST /jobs, POST /groups/ID/jobs: many jobs in one call, one a line, and an answer a line for each. */
#ifndef MILLRACE_SUBMIT_BATCH_H
#define MILLRACE_SUBMIT_BATCH_H

#include "api/http/http.h"

extern const struct handler batch_handler;

#endif
