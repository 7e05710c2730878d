/* SPDX-License-Identifier: Apache-2.0 */
/* rerun.c - weighs a job's side effects and its reruns so far. The callers find out whether another run could help. */
#include "worker/slot/rerun.h"

#include <inttypes.h>
#include <stdio.h>

#include "worker/slot/attempt.h"
#include "worker/slot/usage.h"

#define RERUNS_MAX 20 /* or a job that causes the fault, or outlasts a cleaner's interval, would never end */

static bool has_sandbox(const struct slot *s)
{
    return attempt_kind(s) == &run_spec && s->worker->programs.sandbox != SANDBOX_NONE;
}

bool rerun_is_allowed(const struct slot *s, enum rerun_reason reason)
{
    if (s->in_place.has_permit && rerun_has_started(s))
        return false; /* another run would repeat its side effects */
    if (reason == RERUN_TEXT && !has_sandbox(s))
        return false; /* this one may have side effects too, and the text may be about another machine */
    return reason == RERUN_NEED || s->lease.reruns < RERUNS_MAX;
}

void rerun_count(struct slot *s, const struct slot *cause)
{
    snprintf(s->incident, sizeof s->incident, "%s-%" PRId64, cause->owner, cause->claimed_ms);
    s->lease.incident = s->incident;
}

bool rerun_has_started(const struct slot *s)
{
    bool is_unstarted = s->fit.has_report && (s->done.report.is_unstarted || s->fit.need.what == NEED_PLACE);

    return usage_has_run(s) && !is_unstarted;
}
