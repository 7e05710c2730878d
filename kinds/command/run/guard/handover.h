/* SPDX-License-Identifier: Apache-2.0 */
/* handover.h - the descriptors through which a kept process reads its inputs.
 *
 * It never gets a blob's own descriptor: in namespaces even a read-only one allows fchmod, and writing through
 * /proc/self/fd. It gets a sealed copy in memory. Copies of named blobs are cached for the following jobs. A file that
 * does not fit into the memory for copies is copied to the private folder, for one job. */
#ifndef MILLRACE_COMMAND_HANDOVER_H
#define MILLRACE_COMMAND_HANDOVER_H

#include "kinds/command/run/guard/guard.h"

#define HANDOVER_CACHED 64

struct handover_copy {
    char    *blob; /* owned name; NULL: the copy is for one job */
    int      fd;   /* owned */
    uint64_t bytes;
    uint64_t job; /* the last one that used it */
};

struct handover {
    uint64_t              bytes_max; /* of all copies in memory; set by the caller, the rest starts as zeros */
    uint64_t              bytes, job;
    struct handover_copy *copies;
    size_t                count;
};

/* Sets *fd (borrowed until handover_end_job) to a copy of the file. blob: the name under which to cache it, or NULL.
 * ERR_IO, ERR_DISK_FULL. */
enum err handover_open(struct handover *h, const struct guard_file *file, const char *blob, const struct folder *folder,
                       int *fd, struct fault *why) MUST_CHECK;

/* Closes the copies that are not cached. */
void handover_end_job(struct handover *h);

void handover_close(struct handover *h);

#endif
