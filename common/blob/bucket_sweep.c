/* SPDX-License-Identifier: Apache-2.0 */
/* bucket_sweep.c - one listing of the whole prefix: how much there is, what is old, and what crashes have left. */
#include <stdio.h>
#include <string.h>

#include "common/blob/bucket.h"
#include "common/clock.h"

#define ABANDONED_MS (INT64_C(24) * 3600 * 1000) /* no upload takes so long */

struct scan {
    struct bucket *bucket;
    struct walk   *walk;
    const char    *after;                 /* only later names are named */
    size_t         named;                 /* by this scan */
    char           name[BLOB_NAME_BYTES]; /* of the last blob, whose marks may follow */
    bool           is_old;
    int64_t        now_ms;
};

static void end_blob(struct scan *s)
{
    if (s->is_old && s->named < s->walk->limit && strcmp(s->name, s->after) > 0) {
        names_add(&s->walk->names, s->name);
        s->named++;
    }
}

static enum err visit(void *ctx, const char *name, const char *mark, const struct s3_entry *entry, struct fault *why)
{
    struct scan *s = ctx;
    bool         is_old = entry->modified_ms && entry->modified_ms < s->walk->older_than_ms;

    if (!*mark) {
        end_blob(s);
        snprintf(s->name, sizeof s->name, "%s", name);
        s->is_old = is_old;
        s->walk->bytes += entry->size - TRAILER_BYTES;
        s->walk->count++;
    } else if (strcmp(name, s->name) != 0) {
        return s->now_ms - entry->modified_ms > STALE_MS ? bucket_delete(s->bucket, name, mark, true, why) : ERR_OK;
    } else if (!strcmp(mark, MARK_USED)) {
        s->is_old = s->is_old && is_old;
    }
    return ERR_OK;
}

static enum err visit_upload(void *ctx, const char *key, const char *upload, int64_t begun_ms, struct fault *why)
{
    const struct scan *s = ctx;
    struct bucket     *k = s->bucket;
    size_t             len = strlen(k->prefix);

    if (strncmp(key, k->prefix, len) != 0 || !blob_name_is_valid(key + len) || begun_ms <= 0 ||
        s->now_ms - begun_ms < ABANDONED_MS)
        return ERR_OK;
    return s3_upload_abort(k->s3, &k->call, key, upload, why);
}

enum err bucket_walk(struct bucket *k, struct walk *w, char last[BLOB_NAME_BYTES], struct fault *why)
{
    struct scan s = {.bucket = k, .walk = w, .after = last, .now_ms = wall_ms()};
    enum err    e = bucket_each(k, "", visit, &s, why);

    if (e)
        return e;
    end_blob(&s);
    snprintf(last, BLOB_NAME_BYTES, "%s", s.named && s.named == w->limit ? w->names.name[w->names.count - 1] : "");
    /* A server that refuses this listing must not keep the blobs from being swept. */
    (void)!s3_each_upload(k->s3, &k->call, k->prefix, visit_upload, &s, why);
    return ERR_OK;
}
