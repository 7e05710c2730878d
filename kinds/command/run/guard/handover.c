/* SPDX-License-Identifier: Apache-2.0 */
/* handover.c - makes, caches and evicts the copies. */
#include "kinds/command/run/guard/handover.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/compat.h"

#define SIZE_SEALS (F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)

static void drop(struct handover *h, struct handover_copy *copy)
{
    close(copy->fd);
    free(copy->blob); /* NOLINT(clang-analyzer-unix.Malloc): a dropped copy is overwritten, or beyond `count` */
    h->bytes -= copy->bytes;
    *copy = h->copies[--h->count];
}

/* Evicts the least recently used copies of earlier jobs. Returns false if the bytes do not fit even then. */
static bool make_room(struct handover *h, uint64_t bytes)
{
    while (bytes <= h->bytes_max && (h->bytes + bytes > h->bytes_max || h->count >= HANDOVER_CACHED)) {
        struct handover_copy *oldest = h->copies;

        for (size_t i = 1; i < h->count; i++)
            if (h->copies[i].job < oldest->job)
                oldest = &h->copies[i];
        if (oldest->job == h->job)
            break;
        drop(h, oldest);
    }
    return h->bytes + bytes <= h->bytes_max;
}

/* On failure sets errno. */
static bool fill(int fd, const struct guard_file *file)
{
    for (uint64_t at = 0; at < file->size;) {
        off_t   from = (off_t)(file->offset + at);
        size_t  left = (size_t)(file->size - at);
        ssize_t got =
            file->fd < 0 ? write(fd, (const char *)file->bytes + at, left) : sendfile(fd, file->fd, &from, left);

        if (!got)
            errno = ENODATA;
        if (got <= 0 && errno != EINTR)
            return false;
        at += got > 0 ? (uint64_t)got : 0;
    }
    return true;
}

/* Before Linux 5.1 there is only F_SEAL_WRITE. It also refuses shared mappings that only read, unless the descriptor is
 * read-only. On failure sets errno. */
static bool seal(int fd)
{
    char link[32];
    int  read_only;
    bool is_sealed;

    if (fcntl(fd, F_ADD_SEALS, F_SEAL_FUTURE_WRITE | SIZE_SEALS) == 0)
        return true;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    read_only = open(link, O_RDONLY | O_CLOEXEC);
    if (read_only < 0)
        return false;
    is_sealed = fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | SIZE_SEALS) == 0 && dup3(read_only, fd, O_CLOEXEC) == fd;
    close(read_only);
    return is_sealed;
}

/* The program can write to this folder; O_EXCL follows no link that it has put there. */
static int create_on_disk(const struct folder *folder)
{
    static const char name[] = ".input";
    int               fd = openat(folder->fd, name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR);

    if (fd >= 0)
        (void)unlinkat(folder->fd, name, 0);
    return fd;
}

/* Returns NULL with errno set on failure. */
static struct handover_copy *add_copy(struct handover *h, const struct guard_file *file, const char *blob,
                                      const struct folder *folder)
{
    bool is_in_memory = make_room(h, file->size);
    int  fd = is_in_memory ? memfd_create("input", MFD_CLOEXEC | MFD_ALLOW_SEALING) : create_on_disk(folder);

    if (fd < 0)
        return NULL;
    if (!fill(fd, file) || (is_in_memory && !seal(fd))) {
        close(fd);
        return NULL;
    }
    h->copies = xrealloc(h->copies, (h->count + 1) * sizeof *h->copies);
    h->copies[h->count] = (struct handover_copy){
        .blob = blob && is_in_memory ? xstrdup(blob) : NULL, .fd = fd, .bytes = is_in_memory ? file->size : 0};
    h->bytes += h->copies[h->count].bytes;
    return &h->copies[h->count++];
}

enum err handover_open(struct handover *h, const struct guard_file *file, const char *blob, const struct folder *folder,
                       int *fd, struct fault *why)
{
    struct handover_copy *copy = NULL;

    /* Two files of one job get two copies, because a descriptor has one offset. */
    for (size_t i = 0; blob && i < h->count && !copy; i++)
        if (h->copies[i].blob && h->copies[i].job != h->job && strcmp(h->copies[i].blob, blob) == 0)
            copy = &h->copies[i];
    if (!copy)
        copy = add_copy(h, file, blob, folder);
    if (!copy || lseek(copy->fd, 0, SEEK_SET))
        return fault_set(why, disk_err(), "copying the input %.200s: %s", file->name, strerror(errno));
    copy->job = h->job;
    *fd = copy->fd;
    return ERR_OK;
}

void handover_end_job(struct handover *h)
{
    for (size_t i = h->count; i-- > 0;)
        if (!h->copies[i].blob)
            drop(h, &h->copies[i]);
    h->job++;
}

void handover_close(struct handover *h)
{
    while (h->count)
        drop(h, h->copies);
    free(h->copies);
    h->copies = NULL;
}
