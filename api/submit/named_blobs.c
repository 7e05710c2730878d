/* SPDX-License-Identifier: Apache-2.0 */
/* named_blobs.c - see the header. READ reports a blob that is missing, so the errors are those of any fleet. */
#include "api/submit/named_blobs.h"

#include "api/input/body.h"
#include "api/input/spill.h"

static void on_found(void *ctx, enum err e, const struct fault *why)
{
    struct submit *s = ctx;

    if (e)
        submit_fail(s, e, why->detail);
    else if (!s->fn && !s->request) /* READ needs the request's headers */
        submit_fail(s, ERR_REQUEST, "the client has left");
    else
        s->go(s, READ);
}

void named_blobs_find(struct submit *s)
{
    struct fault why;

    if (!s->gw->blobs)
        s->go(s, READ);
    else if (body_want_blobs(s->body, s->args, &why) || submit_leave_request(s, &why))
        submit_fail(s, why.err, why.detail);
    else
        spill_look_up(s->spill, on_found, s);
}
