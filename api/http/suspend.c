/* SPDX-License-Identifier: Apache-2.0 */
/* suspend.c - how a request waits: suspended, or, if its answer is a matter of milliseconds, standing by.
 *
 * To suspend a connection and to resume it takes three system calls, which every tiny job would pay.
 * One that stands by is left to libmicrohttpd, which asks for its answer in every run, and wants the next run
 * at once. It does not tell for whose sake. So the loop sleeps all the same only where nothing else is seen to move,
 * and then for STANDBY_MS at most. Beside an upload or a download, and with TLS, whose buffers hide what has come,
 * nobody stands by.
 */
#include "api/http/http_impl.h"

#include "common/clock.h"

#define STANDBY_MS 10
#define BUSY_RUNS 3 /* a short answer is out after two */

static void set_stance(struct request *r, enum stance stance)
{
    r->http->stances[r->stance]--;
    r->http->stances[stance]++;
    r->stance = stance;
}

void standby_begin(struct request *r) { r->http->stances[r->stance = STANCE_MOVING]++; }

void standby_end(struct request *r)
{
    r->http->stances[r->stance]--;
    r->http->has_ended_one = true;
}

void request_stand_by(struct request *r) { r->standby_until_ms = mono_ms() + STANDBY_MS; }

void request_suspend(struct request *r)
{
    if (r->stance != STANCE_SUSPENDED)
        MHD_suspend_connection(r->connection);
    set_stance(r, STANCE_SUSPENDED);
}

void request_wait(struct request *r)
{
    const struct http *h = r->http;

    if (r->stance != STANCE_SUSPENDED && !h->certificate && h->busy_runs < BUSY_RUNS && h->run_ms < r->standby_until_ms)
        set_stance(r, STANCE_STANDING);
    else
        request_suspend(r);
}

void request_wake(struct request *r)
{
    if (r->stance == STANCE_MOVING)
        return;
    if (r->stance == STANCE_SUSPENDED)
        MHD_resume_connection(r->connection);
    set_stance(r, STANCE_MOVING);
    http_mark_dirty(r->http);
}

static void on_overdue(uv_timer_t *timer) { http_mark_dirty(timer->data); }

void standby_run(struct http *h)
{
    MHD_UNSIGNED_LONG_LONG timeout_ms;

    h->run_ms = mono_ms();
    h->has_ended_one = false;
    MHD_run(h->daemon);
    if (!h->stances[STANCE_MOVING] || h->has_ended_one)
        h->busy_runs = 0;
    else if (h->busy_runs < BUSY_RUNS)
        h->busy_runs++;
    if (MHD_get_timeout(h->daemon, &timeout_ms) != MHD_YES || timeout_ms)
        uv_timer_stop(&h->standby);
    else if (!h->stances[STANCE_STANDING] || h->busy_runs || h->has_ended_one) /* it may have a next one */
        http_mark_dirty(h);
    else
        uv_timer_start(&h->standby, on_overdue, STANDBY_MS, 0);
}
