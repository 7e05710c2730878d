/* SPDX-License-Identifier: Apache-2.0 */
/* pause.c - POST /kinds/KIND/pause and /resume. No job of a paused kind starts. */
#include "api/jobs/pause.h"

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/queue/bundler.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/log.h"
#include "kinds/unknown.h"

static void on_paused(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};
    char            since[WALL_TEXT_BYTES];

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    if (reply->paused_ms)
        bundler_pause(request_gateway(r)->bundler, kind_find(request_segment(r)));
    log_event(reply->paused_ms ? EVENT_KIND_PAUSED : EVENT_KIND_RESUMED, LOG_TEXT("kind", request_segment(r)),
              LOG_BY(r));
    buf_printf(&body, "{\"kind\":\"%s\",\"paused\":", request_segment(r));
    wall_format(reply->paused_ms, since);
    buf_printf(&body, reply->paused_ms ? "\"%s\"}\n" : "null}\n", since);
    request_answer(r, 200, "application/json", &body);
}

static void set_paused(struct request *r, bool is_paused)
{
    const char  *kind = request_segment(r);
    struct fault why;

    if (kind_find(kind) < 0)
        refuse_unknown_kind(kind, ERR_NOT_FOUND, &why);
    else if (!query_only(r, &why)) {
        store_pause(store_held(request_gateway(r)->store), kind, is_paused, on_paused, r);
        return;
    }
    request_fail_why(r, &why);
}

static void pause_end(struct request *r) { set_paused(r, true); }
static void resume_end(struct request *r) { set_paused(r, false); }

const struct handler kind_pause_handler = {NULL, NULL, pause_end, NULL};
const struct handler kind_resume_handler = {NULL, NULL, resume_end, NULL};
