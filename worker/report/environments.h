/* SPDX-License-Identifier: Apache-2.0 */
/* environments.h - reports the versions of each environment's interpreter and modules to the store. */
#ifndef MILLRACE_ENVIRONMENTS_H
#define MILLRACE_ENVIRONMENTS_H

#include "worker/worker.h"

void environments_open(struct worker *w);
void environments_report(struct worker *w); /* call whenever the store comes up */
void environments_close(struct worker *w);  /* before the loop's last iteration */
void environments_free(struct worker *w);   /* after it */

/* True for an interpreter that libuv has yet to reap. If other code reaps it, its environment is never reported. */
bool environments_has_child(const struct worker *w, pid_t pid);

#endif
