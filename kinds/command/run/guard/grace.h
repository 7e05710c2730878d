/* SPDX-License-Identifier: Apache-2.0 */
/* grace.h - lets a run in place clean up before it is killed, because its half-written files would stay. */
#ifndef MILLRACE_COMMAND_GRACE_H
#define MILLRACE_COMMAND_GRACE_H

#include <sys/types.h>

#include "kinds/command/run/guard/permit.h"

#define GRACE_PIPES 3

/* Sends SIGTERM to all descendants, and reaps them for at most IN_PLACE_GRACE_MS, within the permit. Then kills the
 * process group of the program, which must not have been reaped before; tree_kill does the rest.
 * readers: the read ends of its output, or -1. They are emptied once the lifeline has ended. */
void grace_end_run(const struct in_place *p, pid_t program, int lifeline, const int readers[GRACE_PIPES]);

#endif
