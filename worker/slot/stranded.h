/* SPDX-License-Identifier: Apache-2.0 */
/* stranded.h - decides whether a stopping worker may give up on RabbitMQ and Redis before its grace period ends. */
#ifndef MILLRACE_STRANDED_H
#define MILLRACE_STRANDED_H

#include "worker/worker.h"

/* True if a server is down, no job computes or transfers data, and each job that the worker holds would run again
 * when its message is redelivered. */
bool worker_is_stranded(const struct worker *w);

#endif
