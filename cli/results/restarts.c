/* SPDX-License-Identifier: Apache-2.0 */
/* restarts.c - reads the member `starts`. */
#include "cli/results/restarts.h"

#include <stdio.h>

#include "cli/messages.h"
#include "common/member.h"

#define NAMES_MAX 20

void restarts_add(struct restarts *r, const json_t *job)
{
    r->has_in_place |= json_object_get(job, "starts") != NULL;
    if (count_of(job, "starts") < 2 || json_object_get(r->ids, text_of(job, "id"))) /* a retried job has several ends */
        return;
    if (!r->ids)
        r->ids = json_object();
    json_object_set(r->ids, text_of(job, "id"), json_true());
    if (r->count++ < NAMES_MAX)
        buf_printf(&r->names, "%s%s (%lld starts)", r->names.len ? ", " : "", text_or(job, "label", text_of(job, "id")),
                   (long long)count_of(job, "starts"));
}

void restarts_end(struct restarts *r, const char *group)
{
    if (!r->count)
        return;
    if (r->count > NAMES_MAX && group)
        buf_printf(&r->names, ", and the others with \"starts\" in `millrace results %s --json`", group);
    fflush(stdout); /* keeps the order on a terminal */
    complain("%lld %s started more than once, so check for partial or repeated output in files: %s",
             (long long)r->count, r->count == 1 ? "run" : "runs", r->names.data);
    buf_free(&r->names);
    json_decref(r->ids);
    r->ids = NULL;
    r->count = 0;
}
