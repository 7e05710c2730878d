/* SPDX-License-Identifier: Apache-2.0 */
/* give_up.h - decides whether a stopping worker may give up on RabbitMQ and Redis before its grace period ends. */
#ifndef MILLRACE_GIVE_UP_H
#define MILLRACE_GIVE_UP_H

#include "worker/worker.h"

/* True if a server is down, no job computes or transfers data, and each job that the worker holds would run again
 * when its message is redelivered. */
bool worker_may_give_up(const struct worker *w);

#endif
