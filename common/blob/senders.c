/* SPDX-License-Identifier: Apache-2.0 */
/* senders.c - records which senders uploaded a deduplicated blob, as one empty file NAME.by-HASH per sender.
 *
 * The file NAME.by- marks that senders are recorded at all: release 0.2.0 recorded none. The files are not synced, so a
 * power failure may lose the last seconds. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"

/* The operator chooses the senders' names, so a non-cryptographic checksum is enough. */
static void sender_path(char out[PATH_BYTES], const char *name, const char *sender)
{
    char             suffix[sizeof SENDER_SUFFIX + CHECKSUM_BYTES] = SENDER_SUFFIX;
    struct checksum *sum = checksum_new();

    checksum_add(sum, sender, strlen(sender));
    checksum_hex(sum, suffix + strlen(SENDER_SUFFIX));
    checksum_free(sum);
    dir_path(out, name, suffix);
}

static bool create(const struct blob_store *b, const char *path)
{
    int fd = openat(b->dir.fd, path, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0660);

    if (fd >= 0)
        close(fd);
    return fd >= 0;
}

enum err blob_add_sender(struct blob_store *b, const char *name, const char *sender, struct fault *why)
{
    char one[PATH_BYTES], any[PATH_BYTES];

    sender_path(one, name, sender);
    dir_path(any, name, SENDER_SUFFIX);
    return create(b, one) && create(b, any) ? ERR_OK : io_fault(why, errno, "noting the sender", name);
}

bool blob_may_be_of(const struct blob_store *b, const char *name, const char *sender)
{
    char one[PATH_BYTES], any[PATH_BYTES];

    if (!blob_name_is_valid(name))
        return false;
    sender_path(one, name, sender);
    dir_path(any, name, SENDER_SUFFIX);
    return !faccessat(b->dir.fd, one, F_OK, AT_EACCESS) ||
           (faccessat(b->dir.fd, any, F_OK, AT_EACCESS) && errno == ENOENT);
}
