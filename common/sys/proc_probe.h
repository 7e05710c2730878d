/* SPDX-License-Identifier: Apache-2.0 */
/* proc_probe.h - finds out whether this host's /proc limits the worker or its jobs.
 *
 * Each function forks, and returns a static text with the effect, the cause and the remedy; NULL if all is well. */
#ifndef MILLRACE_PROC_PROBE_H
#define MILLRACE_PROC_PROBE_H

/* Whether /proc hides this user's processes that are not dumpable, as executors are. */
const char *proc_probe_hidden(void);

/* Whether a namespace sandbox gets no /proc. Only for a host that allows such sandboxes. */
const char *proc_probe_covered(void);

#endif
