/* SPDX-License-Identifier: Apache-2.0 */
/* calls_act.c - what is done with many jobs: each a script, its arguments in the order of the comment at the script's
 * top.
 */
#include "common/store/internal.h"

void store_bulk_begin(struct store *s, const char *id, const char *verb, const char *filter, bool is_dry, store_fn *fn,
                      void *ctx)
{
    struct call *c = call_new(s, SCRIPT_act, fn, ctx);

    call_text(c, id);
    call_int(c, s->config.retention_ms);
    call_text(c, verb);
    call_text(c, filter);
    call_int(c, is_dry);
    call_run(c);
}

void store_bulk_get(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_act, fn, ctx);

    call_text(c, id);
    call_int(c, s->config.retention_ms);
    call_run(c);
}

void store_pause(struct store *s, const char *kind, bool is_paused, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_pause, fn, ctx);

    call_text(c, kind);
    call_int(c, is_paused);
    call_run(c);
}
