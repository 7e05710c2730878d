/* SPDX-License-Identifier: Apache-2.0 */
/* ring.c - this process's confirmed transitions of the last seconds.
 *
 * Redis may forget its last writes (a crash before the fsync, a failover); who
 * made them says them again on the new epoch. Every script allows that. Kept:
 * the worker's finish (also of a bundle), fail, split, successor, and claim or renew that ended its job; the
 * gateway's accept, outbox, place, cancel, retry, pull, acts on many jobs, pauses, and what it did to groups. A replayed
 * finish or fail names the answer that it got: that stands, whatever the server knows by then. A drain is not kept: its
 * message is back in the broker and takes over the old claim at the price of one loss. An entry is forgotten once the
 * server has accepted a write in the same epoch 5 s after it, and 5 s after the last replay. Reads and errors prove
 * nothing: a primary that has been replaced still answers them.
 *
 * Entries come and go in order, a hundred thousand of them on a busy gateway:
 * they lie one behind the other in blocks, so that malloc sees the blocks only.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/store/internal.h"

#define RING_MS 5000
#define RING_BYTES (32u << 20)
#define BLOCK_BYTES 65536 /* with its header; a larger entry has a block of its own */

/* What a replay adds to the arguments: the answer that the call had got. */
enum known { KNOWN_NONE, KNOWN_OK, KNOWN_FAILED, KNOWN_RETRYING };
static const char *const known_words[] = {NULL, "ok", "failed", "retrying"};

struct ring_entry {
    uint64_t at_ms; /* loop time */
    uint32_t len;
    uint16_t argc;
    uint8_t  script, known;
    char     bytes[]; /* arguments as RESP, then up to a multiple of 8 */
};

struct ring_block {
    struct ring_block *next;
    size_t             first, end, room; /* offsets in bytes: of the oldest entry, behind the newest */
    char               bytes[];
};

_Static_assert(SCRIPT_COUNT <= UINT8_MAX && sizeof(struct ring_block) % 8 == 0, "entries are compact and aligned");

void ring_init(struct ring *ring) { memset(ring, 0, sizeof *ring); }

static size_t entry_bytes(size_t len) { return (sizeof(struct ring_entry) + len + 7) & ~(size_t)7; }

static struct ring_entry *entry_at(struct ring_block *block, size_t offset)
{
    return (struct ring_entry *)(void *)(block->bytes + offset);
}

static struct ring_entry *first_of(const struct ring *ring) { return entry_at(ring->first, ring->first->first); }

/* Room for an entry of so many bytes behind the newest. */
static struct ring_entry *append(struct ring *ring, size_t bytes)
{
    struct ring_block *block = ring->last;

    if (!block || block->room - block->end < bytes) {
        size_t room = BLOCK_BYTES - sizeof *block;

        if (room < bytes)
            room = bytes;
        block = xmalloc(sizeof *block + room);
        *block = (struct ring_block){.room = room};
        *(ring->last ? &ring->last->next : &ring->first) = block;
        ring->last = block;
        ring->bytes += sizeof *block + room;
    }
    block->end += bytes;
    return entry_at(block, block->end - bytes);
}

static void drop_first(struct ring *ring)
{
    struct ring_block *block = ring->first;

    block->first += entry_bytes(first_of(ring)->len);
    if (block->first < block->end)
        return;
    ring->first = block->next;
    if (!ring->first)
        ring->last = NULL;
    ring->bytes -= sizeof *block + block->room;
    free(block);
}

void ring_free(struct ring *ring)
{
    while (ring->first)
        drop_first(ring);
}

/* writable_ms: when a call was sent that the server accepted as a write. The time of its answer would be too late if
 * this process was stalled in between. */
static void trim(struct ring *ring, uint64_t writable_ms)
{
    if (writable_ms < ring->replayed_ms + RING_MS)
        return;
    while (ring->first && first_of(ring)->at_ms + RING_MS <= writable_ms)
        drop_first(ring);
    if (!ring->first)
        ring->has_dropped = false;
}

static void add(struct store *s, const struct call *c, enum known known)
{
    struct ring       *ring = &s->ring;
    size_t             len = c->bytes.len - CALL_HEAD;
    struct ring_entry *e;

    assert(len <= UINT32_MAX && c->argc < UINT16_MAX);
    e = append(ring, entry_bytes(len));
    e->at_ms = uv_now(s->loop);
    e->len = (uint32_t)len;
    e->argc = (uint16_t)c->argc;
    e->script = (uint8_t)c->script;
    e->known = (uint8_t)known;
    memcpy(e->bytes, c->bytes.data + CALL_HEAD, len);
    while (ring->bytes > RING_BYTES && first_of(ring) != e) {
        if (!ring->has_dropped)
            log_event(EVENT_STORE_RING_FULL, LOG_INT("bytes", RING_BYTES),
                      LOG_INT("kept_ms", (int64_t)(e->at_ms - first_of(ring)->at_ms)));
        ring->has_dropped = true;
        drop_first(ring);
    }
    store_trim_later(s);
}

/* Transitions whose replay says more than the call did. created_ms: the job's, or 0 if it is not known. */
static void add_cancel(struct store *s, const struct call *c, const char *kind, int64_t created_ms)
{
    struct call *replay = call_request(s, SCRIPT_cancel, NULL, NULL,
                                       ARGS(ARG_TEXT("id", c->subject), ARG_INT("retention", s->config.retention_ms),
                                            ARG_TEXT("seen", s->epoch_text), ARG_TEXT("kind", kind),
                                            ARG_INT_IF(created_ms, "created", created_ms)));

    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

/* A copy of c, to which more arguments can be added. */
static struct call *call_again(struct store *s, const struct call *c)
{
    struct call *replay = call_new(s, c->script, NULL, NULL);

    buf_append(&replay->bytes, c->bytes.data + CALL_HEAD, c->bytes.len - CALL_HEAD);
    replay->argc = c->argc;
    return replay;
}

/* Its message will be acked: the job must not come back without it. */
static void add_ended(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct lease l = *c->lease;
    struct call *replay;

    l.fence = parts->reply.fence;
    l.attempt = parts->reply.attempt;
    l.errors = parts->reply.errors;
    l.claim_epoch = s->epoch;
    l.started_ms = parts->started_ms;
    replay = call_fail(s, &l, "permanent", parts->reply.code, parts->reply.detail, 0);
    add(s, replay, KNOWN_FAILED);
    call_free(replay);
}

/* ---- the replay rules of scripts.def ---- */

/* Unlike with NULL, the answer still trims the ring. */
static void keep_nothing(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    (void)s;
    (void)c;
    (void)parts;
}

static void keep_if_ok(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_OK)
        add(s, c, KNOWN_NONE);
}

static void keep_with_ok(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_OK)
        add(s, c, KNOWN_OK);
}

/* Not if its Idempotency-Key named an earlier group. */
static void keep_group_make(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_OK && strcmp(parts->reply.group->id, c->subject) == 0)
        add(s, c, KNOWN_NONE);
}

/* Where the group was lost, too, it is made again. */
static void keep_group_close(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;

    if (parts->reply.answer != STORE_OK)
        return;
    replay = call_again(s, c);
    call_body(replay, "made", s->epoch_text, strlen(s->epoch_text));
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

static void keep_claim(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.code && strcmp(parts->reply.code, "cancelled") == 0)
        add_cancel(s, c, c->kind, 0);
    else if (parts->reply.code)
        add_ended(s, c, parts);
}

/* Only of a member whose group has ended. */
static void keep_renew(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_CANCELLED && *c->kind)
        add_cancel(s, c, c->kind, 0);
}

/* The parent's message comes back, but may be acked before this is safe. */
static void keep_split(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_OK || (parts->reply.answer == STORE_RETRYING && !parts->reply.is_other_tiling))
        add(s, c, KNOWN_NONE); /* another cut must not be the first that an emptied server hears of */
}

/* Of each job it says whether it was refused: that stands. `begin` has no status codes. */
static void keep_bundle(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;

    if (parts->reply.answer != STORE_OK || !parts->reply.data)
        return;
    replay = call_again(s, c);
    call_bytes(replay, parts->reply.data, parts->reply.data_len);
    call_int(replay, parts->reply.fence);
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

static void keep_fail(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_FAILED)
        add(s, c, KNOWN_FAILED);
    else if (parts->reply.answer == STORE_RETRYING)
        add(s, c, KNOWN_RETRYING);
}

static void keep_cancel(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (parts->reply.answer == STORE_OK)
        add_cancel(s, c, parts->reply.record->kind, parts->reply.record->created_ms);
}

static void keep_retry(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;

    if (parts->reply.answer != STORE_OK)
        return;
    replay = call_request(s, SCRIPT_retry, NULL, NULL,
                          ARGS(ARG_TEXT("id", c->subject), ARG_INT("fence", parts->reply.record->fence)));
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

static void keep_with_fence(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;

    if (parts->reply.answer != STORE_OK)
        return;
    replay = call_again(s, c);
    call_int(replay, parts->reply.fence);
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

/* It must not touch what was accepted since. */
static void keep_bulk(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;

    if (parts->reply.answer != STORE_OK || parts->reply.bulk->begun_ms <= 0 || parts->reply.bulk->is_dry)
        return;
    replay = call_again(s, c);
    call_text(replay, "begun");
    call_int(replay, parts->reply.bulk->begun_ms);
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

static void keep_pull(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    struct call *replay;
    struct buf   answer = {0};

    if (!parts->reply.item_count)
        return;
    replay = call_again(s, c);
    replay->script = SCRIPT_pulled;
    pack_map(&answer, ARGS(ARG_LIST("items", parts->reply.items, parts->reply.item_count, pack_store_item)));
    call_body(replay, "answer", answer.data, answer.len);
    buf_free(&answer);
    add(s, replay, KNOWN_NONE);
    call_free(replay);
}

static void (*const rules[SCRIPT_COUNT])(struct store *s, const struct call *c, const struct reply_parts *parts) = {
#define SCRIPT(name, reader, replay, wait) [SCRIPT_##name] = replay,
#include "common/store/scripts.def"
#undef SCRIPT
};

void ring_keep(struct store *s, const struct call *c, const struct reply_parts *parts)
{
    if (!rules[c->script])
        return;
    rules[c->script](s, c, parts);
    trim(&s->ring, c->sent_ms);
}

int store_ring_percent_full(const struct store *s) { return (int)(s->ring.bytes / (RING_BYTES / 100)); }

static void say_again(struct store *s, const struct ring_entry *e)
{
    struct call *c = call_new(s, (enum script)e->script, NULL, NULL);

    c->is_replay = true;
    c->argc = e->argc;
    buf_append(&c->bytes, e->bytes, e->len);
    if (e->known)
        call_text(c, known_words[e->known]);
    call_send(c);
}

int ring_replay(struct store *s)
{
    int count = 0;

    for (struct ring_block *block = s->ring.first; block; block = block->next)
        for (size_t at = block->first; at < block->end; at += entry_bytes(entry_at(block, at)->len)) {
            say_again(s, entry_at(block, at));
            count++;
        }
    return count;
}
