/* SPDX-License-Identifier: Apache-2.0 */
/* plan.c - see the header. */
#include "cli/map/core/plan.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "cli/map/core/nameset.h"

void plan_init(struct plan *p, bool is_bounded)
{
    *p = (struct plan){.files = pages_new(is_bounded), .texts = pages_new(is_bounded), .texts_bytes = 1};
}

void plan_free(struct plan *p)
{
    pages_free(p->files);
    pages_free(p->texts);
    memset(p, 0, sizeof *p);
}

struct plan_file *plan_at(const struct plan *p, size_t index)
{
    return pages_item(p->files, index, sizeof(struct plan_file));
}

/* No text spans two pages. */
static uint64_t keep_text(struct plan *p, const char *text)
{
    size_t   bytes = strlen(text) + 1, room = PAGE_BYTES - p->texts_bytes % PAGE_BYTES;
    uint64_t at = p->texts_bytes + (bytes > room ? room : 0);

    assert(bytes <= PLAN_TEXT_MAX + 1);
    memcpy(pages_at(p->texts, at), text, bytes);
    p->texts_bytes = at + bytes;
    return at;
}

size_t plan_add(struct plan *p, const char *name, uint64_t size, int64_t mtime_ns)
{
    *plan_at(p, p->count) = (struct plan_file){.name_at = keep_text(p, name), .size = size, .mtime_ns = mtime_ns};
    return p->count++;
}

void plan_set_base(struct plan *p, size_t index, const char *base)
{
    plan_at(p, index)->base_at = *base ? keep_text(p, base) : 0;
}

const char *plan_name(const struct plan *p, size_t index) { return pages_at(p->texts, plan_at(p, index)->name_at); }

const char *plan_base(const struct plan *p, size_t index)
{
    uint64_t at = plan_at(p, index)->base_at;

    return at ? pages_at(p->texts, at) : NULL;
}

struct sort_key {
    const char *name;
    size_t      index;
};

static int by_name(const void *a, const void *b)
{
    const struct sort_key *left = a, *right = b;

    return strcmp(left->name, right->name);
}

void plan_sort(struct plan *p)
{
    struct sort_key *keys = xcalloc(p->count + 1, sizeof *keys);

    assert(!pages_are_bounded(p->texts));
    for (size_t i = 0; i < p->count; i++)
        keys[i] = (struct sort_key){plan_name(p, i), i};
    qsort(keys, p->count, sizeof *keys, by_name);
    for (size_t i = 0; i < p->count; i++) { /* in place, one cycle of the permutation at a time */
        struct plan_file first = *plan_at(p, i);

        for (size_t to = i, from; keys[to].name; to = from) {
            from = keys[to].index;
            *plan_at(p, to) = from == i ? first : *plan_at(p, from);
            keys[to].name = NULL;
        }
    }
    free(keys);
}

/* A file that was planned before, as it is now. */
static bool update(struct plan_file *old, const struct plan_file *now)
{
    bool is_same = old->size == now->size && old->mtime_ns == now->mtime_ns && old->etag_hash == now->etag_hash;

    old->is_gone = false;
    if (is_same)
        return false;
    old->size = now->size;
    old->mtime_ns = now->mtime_ns;
    old->etag_hash = now->etag_hash;
    old->state = PLAN_TO_DO;
    old->is_changed = true;
    old->again++;
    return true;
}

void plan_merge(struct plan *p, const struct plan *found, void (*changed)(void *ctx, size_t index), void *ctx)
{
    struct nameset known;

    nameset_init(&known, p->texts, p->count);
    for (size_t i = 0; i < p->count; i++) {
        plan_at(p, i)->is_gone = true;
        nameset_add(&known, plan_at(p, i)->name_at, strlen(plan_name(p, i)), i);
    }
    for (size_t i = 0; i < found->count; i++) {
        const struct plan_file *now = plan_at(found, i);
        const char             *name = plan_name(found, i);
        size_t                  index = nameset_find(&known, name, strlen(name));

        if (index == NAMESET_NONE) {
            index = plan_add(p, name, now->size, now->mtime_ns);
            plan_at(p, index)->etag_hash = now->etag_hash;
            changed(ctx, index);
        } else if (update(plan_at(p, index), now)) {
            changed(ctx, index);
        }
    }
    nameset_free(&known);
}

struct plan_counts plan_count(const struct plan *p)
{
    struct plan_counts n = {0};

    for (size_t i = 0; i < p->count; i++) {
        const struct plan_file *file = plan_at(p, i);

        if (file->is_gone)
            continue;
        n.all++;
        n.bytes += file->size;
        n.to_do += file->state == PLAN_TO_DO;
        n.done += file->state == PLAN_DONE;
        n.failed += file->state == PLAN_FAILED;
    }
    return n;
}
