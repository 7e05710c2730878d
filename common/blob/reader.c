/* SPDX-License-Identifier: Apache-2.0 */
/* reader.c - reads a blob of the directory or the bucket through a buffer. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"

#define STEP_MIN (INT64_C(64) << 10)
#define STEP_MAX (INT64_C(8) << 20)
#define WHOLE_MAX (256UL << 10)          /* a blob up to this size comes with its trailer */
#define NEAR_BYTES (INT64_C(256) << 10)  /* skipping so many bytes costs less than a request */
#define BUFFERS_MAX (INT64_C(128) << 20) /* of all readers; beyond it each gets STEP_MIN */

struct blob_reader {
    struct blob_store *store;
    char               name[BLOB_NAME_BYTES];
    struct blob_info   info;
    bool               is_in_bucket;
    struct buf         bytes; /* those from `at` on */
    int64_t            at;
    int64_t            step; /* this reader's part of store->buffered_bytes */
    struct checksum   *sum;  /* of the first `summed` bytes, without the head */
    int64_t            summed;
    struct buf         head;
};

/* Extends the checksum if the buffer continues it, and compares it at the end of the blob. */
static enum err check_buffer(struct blob_reader *r, struct fault *why)
{
    int64_t end = r->at + (int64_t)r->bytes.len;
    char    hex[CHECKSUM_BYTES];

    if (r->at > r->summed || end <= r->summed)
        return ERR_OK;
    if (r->summed < r->info.head) {
        int64_t len = (end < r->info.head ? end : r->info.head) - r->summed;

        buf_append(&r->head, r->bytes.data + (r->summed - r->at), (size_t)len);
        r->summed += len;
    }
    checksum_add(r->sum, r->bytes.data + (r->summed - r->at), (size_t)(end - r->summed));
    r->summed = end;
    if (end < r->info.size)
        return ERR_OK;
    if (r->head.len)
        checksum_add(r->sum, r->head.data, r->head.len);
    checksum_hex(r->sum, hex);
    if (!strcmp(hex, r->info.sum))
        return ERR_OK;
    return fault_set(why, ERR_IO, "blob %s is damaged in the bucket: its checksum is %s, not %s", r->name, hex,
                     r->info.sum);
}

static enum err find_object(struct blob_reader *r, bool is_whole, struct fault *why)
{
    struct stored stored;
    enum err      e = bucket_find(r->store->bucket, r->name, is_whole ? WHOLE_MAX : 0, &r->bytes, &stored, why);

    if (e)
        return e;
    sum_describe(&stored.sum, 0, &r->info);
    r->is_in_bucket = true;
    r->sum = checksum_new();
    if ((int64_t)r->bytes.len < r->info.size)
        buf_free(&r->bytes);
    return check_buffer(r, why);
}

enum err blob_reader_open(struct blob_store *b, const char *name, bool is_whole, struct blob_reader **out,
                          struct fault *why)
{
    struct blob_reader *r = xcalloc(1, sizeof *r);
    int                 fd;
    enum err            e = blob_open(b, name, &fd, &r->info, why);

    r->store = b;
    snprintf(r->name, sizeof r->name, "%s", name);
    if (!e)
        close(fd);
    else if (e == ERR_NO_BLOB && b->bucket && blob_name_is_valid(name))
        e = find_object(r, is_whole, why);
    if (e)
        blob_reader_free(r);
    else
        *out = r;
    return e;
}

const struct blob_info *blob_reader_info(const struct blob_reader *r) { return &r->info; }

static void choose_step(struct blob_reader *r, int64_t offset)
{
    int64_t gap = offset - r->at - (int64_t)r->bytes.len;
    int64_t step = gap >= 0 && gap <= NEAR_BYTES && r->step ? 4 * r->step : STEP_MIN;
    int64_t room = BUFFERS_MAX - atomic_load(&r->store->buffered_bytes) + r->step;

    step = step < STEP_MAX ? step : STEP_MAX;
    if (step > room)
        step = room > STEP_MIN ? room : STEP_MIN;
    if (step < r->step)
        buf_free(&r->bytes);
    atomic_fetch_add(&r->store->buffered_bytes, step - r->step);
    r->step = step;
}

static enum err read_file(struct blob_reader *r, size_t len, struct fault *why)
{
    struct blob_info info;
    int              fd;
    enum err         e = blob_open(r->store, r->name, &fd, &info, why);

    if (e)
        return e;
    e = file_read(fd, r->name, r->at, buf_reserve(&r->bytes, len), len, why);
    r->bytes.len = len;
    close(fd);
    return e;
}

static enum err fill(struct blob_reader *r, int64_t offset, struct fault *why)
{
    size_t   len;
    enum err e;

    choose_step(r, offset);
    len = (size_t)(r->info.size - offset < r->step ? r->info.size - offset : r->step);
    r->at = offset;
    r->bytes.len = 0;
    e = r->is_in_bucket ? bucket_read(r->store->bucket, r->name, offset, len, &r->bytes, why) : read_file(r, len, why);
    if (!e && r->is_in_bucket)
        e = check_buffer(r, why);
    if (e)
        r->bytes.len = 0;
    return e;
}

enum err blob_reader_read(struct blob_reader *r, int64_t offset, void *out, size_t len, struct fault *why)
{
    assert(offset >= 0 && (int64_t)len <= r->info.size - offset);
    for (char *to = out; len;) {
        enum err e = offset >= r->at && offset < r->at + (int64_t)r->bytes.len ? ERR_OK : fill(r, offset, why);
        size_t   part;

        if (e)
            return e;
        part = r->bytes.len - (size_t)(offset - r->at);
        part = part < len ? part : len;
        memcpy(to, r->bytes.data + (offset - r->at), part);
        to += part;
        offset += (int64_t)part;
        len -= part;
    }
    return ERR_OK;
}

void blob_reader_free(struct blob_reader *r)
{
    if (!r)
        return;
    atomic_fetch_sub(&r->store->buffered_bytes, r->step);
    checksum_free(r->sum);
    buf_free(&r->bytes);
    buf_free(&r->head);
    free(r);
}
