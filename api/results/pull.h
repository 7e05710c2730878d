/* SPDX-License-Identifier: Apache-2.0 */
/* pull.h - POST /pullCompleted?top=N: finished hash jobs, newest first, each handed out once. */
#ifndef MILLRACE_RESULTS_PULL_H
#define MILLRACE_RESULTS_PULL_H

#include "api/http/http.h"

extern const struct handler pull_handler;

#endif
