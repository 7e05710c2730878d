/* SPDX-License-Identifier: Apache-2.0 */
/* senders.c - records which senders uploaded a deduplicated blob, as one empty file NAME.by-HASH per sender.
 *
 * The file NAME.by- marks that senders are recorded at all: release 0.2.0 recorded none. The files are not synced, so a
 * power failure may lose the last seconds. A bucket has a mark per sender instead. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"

struct noting {
    struct blob_store *store;
    char               name[BLOB_NAME_BYTES];
    char              *sender;
    bool               was_known;
    blob_sender_fn    *done; /* NULL once it is called */
    void              *ctx;
};

/* The operator chooses the senders' names, so a non-cryptographic checksum is enough. */
void sender_mark(const char *sender, char out[SENDER_MARK_BYTES])
{
    struct checksum *sum = checksum_new();

    checksum_add(sum, sender, strlen(sender));
    checksum_hex(sum, stpcpy(out, MARK_SENDER));
    checksum_free(sum);
}

static void sender_path(char out[PATH_BYTES], const char *name, const char *sender)
{
    char mark[SENDER_MARK_BYTES], suffix[sizeof SENDER_SUFFIX + CHECKSUM_BYTES];

    sender_mark(sender, mark);
    snprintf(suffix, sizeof suffix, SENDER_SUFFIX "%.*s", CHECKSUM_BYTES - 1, mark + strlen(MARK_SENDER));
    dir_path(out, name, suffix);
}

static bool create(const struct blob_store *b, const char *path)
{
    int fd = openat(b->dir.fd, path, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0660);

    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

bool dir_may_be_of(const struct dir *d, const char *name, const char *sender)
{
    char        one[PATH_BYTES], any[PATH_BYTES];
    struct stat st;

    sender_path(one, name, sender);
    dir_path(any, name, SENDER_SUFFIX);
    return !dir_stat(d, one, &st) || (dir_stat(d, any, &st) && errno == ENOENT);
}

static enum err note_in_dir(struct noting *n, struct fault *why)
{
    char one[PATH_BYTES], any[PATH_BYTES];

    n->was_known = dir_may_be_of(&n->store->dir, n->name, n->sender);
    sender_path(one, n->name, n->sender);
    dir_path(any, n->name, SENDER_SUFFIX);
    return create(n->store, one) && create(n->store, any) ? ERR_OK : io_fault(why, errno, "noting the sender", n->name);
}

/* The mark is written anew even if it exists: the sweep may be about to delete it, as that of an earlier blob. */
static enum err note_in_bucket(struct noting *n, struct fault *why)
{
    char         mark[SENDER_MARK_BYTES];
    struct marks marks = {.name = n->name, .sender = mark};
    enum err     e;

    sender_mark(n->sender, mark);
    e = bucket_marks(n->store->bucket, &marks, why);
    n->was_known = marks.has_sender;
    return e ? e : bucket_mark(n->store->bucket, n->name, mark, why);
}

static enum err note(void *ctx, struct fault *why)
{
    struct noting *n = ctx;

    return n->store->bucket ? note_in_bucket(n, why) : note_in_dir(n, why);
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct noting *n = ctx;

    n->done(n->ctx, why->err, why, false);
    n->done = NULL;
}

static void on_noted(void *ctx, enum err e, const struct fault *why)
{
    struct noting *n = ctx;

    if (n->done)
        n->done(n->ctx, e, why, n->was_known);
    free(n->sender);
    free(n);
}

void blob_add_sender(struct blob_store *b, const char *name, const char *sender, blob_sender_fn *done, void *ctx)
{
    struct noting *n = xmalloc(sizeof *n);

    *n = (struct noting){.store = b, .sender = xstrdup(sender), .done = done, .ctx = ctx};
    snprintf(n->name, sizeof n->name, "%s", name);
    blob_try(b, note, on_overdue, on_noted, n);
}
