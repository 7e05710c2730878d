/* SPDX-License-Identifier: Apache-2.0 */
/* calls_callback.c - URLs that want to know of an end: each a script, its arguments in the order of the comment at the
 * script's top. */
#include "common/store/internal.h"

void store_callback_take(struct store *s, int64_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_take, fn, ctx);

    call_int(c, count);
    call_run(c);
}

void store_callback_done(struct store *s, const char *key, const char *mark, int64_t wait_ms, const char *called,
                         store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_done, fn, ctx);

    call_text(c, key);
    call_text(c, mark);
    call_int(c, wait_ms);
    call_text(c, called);
    call_run(c);
}

void store_callback_pause(struct store *s, const char *receiver, int64_t pause_ms, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_pause, fn, ctx);

    call_text(c, receiver);
    call_int(c, pause_ms);
    call_run(c);
}
