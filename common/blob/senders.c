/* SPDX-License-Identifier: Apache-2.0 */
/* senders.c - who has sent a blob that is stored once for all: an empty file NAME.by-HASH for each sender.
 *
 * The files are not synced: after a power failure a sender may have to send the blob again. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"

/* The operator chooses the names of senders, so a checksum that only guards against accidents will do. */
static void sender_path(char out[PATH_BYTES], const char *name, const char *sender)
{
    char             suffix[sizeof SENDER_SUFFIX + CHECKSUM_BYTES] = SENDER_SUFFIX;
    struct checksum *sum = checksum_new();

    checksum_add(sum, sender, strlen(sender));
    checksum_hex(sum, suffix + strlen(SENDER_SUFFIX));
    checksum_free(sum);
    dir_path(out, name, suffix);
}

enum err blob_add_sender(struct blob_store *b, const char *name, const char *sender, struct fault *why)
{
    char path[PATH_BYTES];
    int  fd;

    sender_path(path, name, sender);
    fd = openat(b->dir.fd, path, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0660);
    if (fd < 0)
        return io_fault(why, errno, "noting the sender", name);
    close(fd);
    return ERR_OK;
}

bool blob_has_sender(const struct blob_store *b, const char *name, const char *sender)
{
    char path[PATH_BYTES];

    if (!blob_name_is_valid(name))
        return false;
    sender_path(path, name, sender);
    return faccessat(b->dir.fd, path, F_OK, AT_EACCESS) == 0;
}
