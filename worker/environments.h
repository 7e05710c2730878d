/* SPDX-License-Identifier: Apache-2.0 */
/* environments.h - whether the listed environments, commands and the builder work on this machine, and their versions.
 */
#ifndef MILLRACE_ENVIRONMENTS_H
#define MILLRACE_ENVIRONMENTS_H

#include <jansson.h>

#include "worker/worker.h"

#define PROBE_MS 60000 /* no job waits longer for a probe, and a broken environment is probed at least this often */

/* What is known about one entry of the lists. */
struct condition {
    json_t *entry;      /* as in an offer (offers.lua) */
    bool    is_broken;  /* it has an error */
    bool    is_probing; /* the interpreter runs, so this may be outdated */
};

void environments_open(struct worker *w);
void environments_tick(struct worker *w, int64_t now_ms);
void environments_close(struct worker *w); /* before the loop's last iteration */
void environments_free(struct worker *w);  /* after it */

/* listed: an entry of the worker's lists. The result is borrowed. */
const struct condition *environments_condition(const struct worker *w, const struct command *listed);

/* Looks at the entry's program now. Probes an interpreter that has changed, and with is_forced any. */
void environments_check(struct worker *w, const struct command *listed, bool is_forced);

/* Returns the worker's offer (offers.lua), borrowed. Only for a worker that runs programs. */
json_t *environments_offer(const struct worker *w);

void environments_reap(struct worker *w); /* on SIGCHLD */

/* True for an interpreter that has yet to be reaped. If other code reaps it, its environment is never reported. */
bool environments_has_child(const struct worker *w, pid_t pid);

#endif
