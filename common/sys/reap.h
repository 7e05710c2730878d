/* SPDX-License-Identifier: Apache-2.0 */
/* reap.h - waits for a child process. */
#ifndef MILLRACE_REAP_H
#define MILLRACE_REAP_H

#include <sys/types.h>

/* Like waitpid without options, but continues after a signal, and does not wait if pid is from a failed fork.
 * status may be NULL, and is unchanged if there is no such child. */
void reap_child(pid_t pid, int *status);

#endif
