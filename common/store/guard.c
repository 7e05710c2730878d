/* SPDX-License-Identifier: Apache-2.0 */
/* guard.c - finds out whether a primary with replicas would stop accepting writes if it were cut off from them.
 *
 * Otherwise it keeps accepting jobs after a replica has been promoted, for longer than the ring keeps them.
 */
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/store/internal.h"

/* Redis compares whole seconds once a second, so writes go on for up to 4 s. The ring keeps 5 s. */
#define LAG_MAX_S 2

static void set_guarded(struct store *s, bool is_guarded)
{
    if (s->is_guarded && !is_guarded)
        log_event(
            EVENT_STORE_NOT_GUARDED, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
            LOG_TEXT("remedy",
                     "run two replicas, and set min-replicas-to-write 1 and min-replicas-max-lag 2 on all nodes"));
    s->is_guarded = is_guarded;
}

/* Managed services refuse CONFIG. The lag is then unknown, and a warning could never be cleared. */
static void on_lag(redisAsyncContext *ac, void *reply, void *data)
{
    const redisReply *r = reply;

    (void)ac;
    if (!r)
        return;
    if (r->type == REDIS_REPLY_ARRAY && r->elements == 2 && r->element[1]->type == REDIS_REPLY_STRING)
        set_guarded(data, strtol(r->element[1]->str, NULL, 10) <= LAG_MAX_S);
    else
        set_guarded(data, true);
}

void guard_check(struct store *s, const char *info)
{
    if (!strstr(info, "\nrole:master") || !strstr(info, ",state=online,"))
        set_guarded(s, true);
    else if (!strstr(info, "\nmin_slaves_good_slaves:")) /* listed only if neither setting is 0 */
        set_guarded(s, false);
    else if (s->link)
        redisAsyncCommand(link_context(s->link), on_lag, s, "CONFIG GET min-replicas-max-lag");
}

bool store_is_guarded(const struct store *s) { return s->is_guarded; }
