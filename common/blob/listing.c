/* SPDX-License-Identifier: Apache-2.0 */
/* listing.c - the names and sizes of a gateway's blobs that begin in the same way. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"

struct sizes {
    struct blob_store *store;
    char               prefix[BLOB_NAME_BYTES + 1];
    struct buf         rows;   /* of struct blob_row */
    size_t             in_dir; /* so many rows come from the directory */
    blob_rows_fn      *done;   /* NULL once it is called */
    void              *ctx;
};

static void add_row(struct sizes *s, const char *name, int64_t size)
{
    struct blob_row row = {.size = size};

    snprintf(row.name, sizeof row.name, "%s", name);
    buf_append(&s->rows, &row, sizeof row);
}

static enum err add_object(void *ctx, const char *name, const char *mark, const struct s3_entry *entry,
                           struct fault *why)
{
    struct sizes          *s = ctx;
    const struct blob_row *rows = (const void *)s->rows.data;

    (void)why;
    for (size_t i = 0; i < s->in_dir; i++)
        if (!strcmp(rows[i].name, name))
            return ERR_OK;
    if (!*mark)
        add_row(s, name, entry->size - TRAILER_BYTES);
    return ERR_OK;
}

static enum err list(void *ctx, struct fault *why)
{
    struct sizes *s = ctx;
    struct names  names = {0};
    enum err      e;

    if (!blob_prefix_is_valid(s->prefix))
        return fault_set(why, ERR_PARAM, "prefix is to be a UUID, or how the names of its results begin");
    e = dir_list(&s->store->dir, s->prefix, &names, why);
    for (size_t i = 0; !e && i < names.count; i++) {
        struct blob_info info;
        int              fd;

        if (blob_open(s->store, names.name[i], &fd, &info, NULL))
            continue;
        close(fd);
        add_row(s, names.name[i], info.size);
        s->in_dir++;
    }
    names_free(&names);
    return e || !s->store->bucket ? e : bucket_each(s->store->bucket, s->prefix, add_object, s, why);
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct sizes *s = ctx;

    s->done(s->ctx, why->err, why, NULL, 0);
    s->done = NULL;
}

static void on_listed(void *ctx, enum err e, const struct fault *why)
{
    struct sizes *s = ctx;

    if (s->done)
        s->done(s->ctx, e, why, (const void *)s->rows.data, e ? 0 : s->rows.len / sizeof(struct blob_row));
    buf_free(&s->rows);
    free(s);
}

void blob_list_sizes(struct blob_store *b, const char *prefix, blob_rows_fn *done, void *ctx)
{
    struct sizes *s = xcalloc(1, sizeof *s);

    snprintf(s->prefix, sizeof s->prefix, "%s", prefix); /* an overlong prefix stays invalid */
    s->store = b;
    s->done = done;
    s->ctx = ctx;
    blob_try(b, list, on_overdue, on_listed, s);
}
