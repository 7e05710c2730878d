/* SPDX-License-Identifier: Apache-2.0 */
/* ahead.c - a fixed table of downloads, found by the number of their result. */
#include "cli/results/ahead.h"

#include <assert.h>
#include <string.h>

static struct ahead_download *find(struct ahead *a, int64_t number)
{
    for (int i = 0; i < AHEAD_COUNT; i++)
        if (a->downloads[i].number == number)
            return &a->downloads[i];
    return NULL;
}

/* A result can be larger than its stored size: a matrix is sent as text. */
static bool keep(void *ctx, const char *bytes, size_t len)
{
    struct buf *kept = ctx;

    if (kept->len + len > AHEAD_BYTES)
        return false;
    buf_append(kept, bytes, len);
    return true;
}

bool ahead_has_room(struct ahead *a) { return find(a, 0) != NULL; }

void ahead_start(struct ahead *a, int64_t number, const char *id)
{
    struct ahead_download *d = find(a, 0);

    assert(d);
    *d = (struct ahead_download){.number = number, .sink = {keep, &d->bytes}};
    snprintf(d->id, sizeof d->id, "%s", id);
    transfer_init(&d->transfer, "GET", "/jobs/%s/result", id);
    d->transfer.sink = &d->sink;
    d->transfer.is_optional = true;
    http_start(a->http, &d->transfer);
}

bool ahead_is_running(struct ahead *a, int64_t number)
{
    const struct ahead_download *d = find(a, number);

    return d && d->transfer.exchange;
}

const struct buf *ahead_result(struct ahead *a, int64_t number, const char *id)
{
    const struct ahead_download *d = find(a, number);

    return d && !d->transfer.exchange && d->transfer.outcome == EXIT_OK && !strcmp(d->id, id) ? &d->bytes : NULL;
}

void ahead_drop(struct ahead *a, int64_t number)
{
    struct ahead_download *d = find(a, number);

    if (!d)
        return;
    http_abort(a->http, &d->transfer);
    transfer_free(&d->transfer);
    buf_free(&d->bytes);
    d->number = 0;
}

void ahead_fini(struct ahead *a)
{
    for (int i = 0; i < AHEAD_COUNT; i++)
        if (a->downloads[i].number)
            ahead_drop(a, a->downloads[i].number);
}
