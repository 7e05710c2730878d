/* SPDX-License-Identifier: Apache-2.0 */
/* pause.h - POST /kinds/KIND/pause and /resume: whether jobs of a kind begin to run. */
#ifndef MILLRACE_JOBS_PAUSE_H
#define MILLRACE_JOBS_PAUSE_H

#include "api/http/http.h"

extern const struct handler kind_pause_handler, kind_resume_handler;

#endif
