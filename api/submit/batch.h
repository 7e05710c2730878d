/* SPDX-License-Identifier: Apache-2.0 */
/* batch.h - POST /jobs, POST /groups/ID/jobs: NDJSON with one job per line, and one answer per job. */
#ifndef MILLRACE_SUBMIT_BATCH_H
#define MILLRACE_SUBMIT_BATCH_H

#include "api/http/http.h"

extern const struct handler batch_handler;

#endif
