/* SPDX-License-Identifier: Apache-2.0 */
/* spawn.h - starts a process that never holds a descriptor of the blob directory.
 *
 * A child of fork or posix_spawn gets all descriptors, and closes most of them in exec. On NFS and FUSE each such close
 * waits for the server, so no process could start while the blob directory hangs. */
#ifndef MILLRACE_SPAWN_H
#define MILLRACE_SPAWN_H

#include <stdbool.h>
#include <sys/types.h>

#define SPAWN_FDS 4

/* Zeroed: children get all descriptors until their exec. */
struct spawner {
    int reserved[SPAWN_FDS]; /* owned until the exit; low numbers, through which a child gets its descriptors */
    int count;
};

/* Call before the process opens any descriptor that it will close again. Has no effect before Linux 5.9. */
void spawner_init(struct spawner *s);

struct spawn_order {
    const char  *path;
    char *const *argv, *const *variables;
    const char *folder;         /* its working directory; NULL: ours */
    int         fds[SPAWN_FDS]; /* borrowed: its descriptors 0 to 3; -1: /dev/null */
    bool        has_session;    /* of its own */
};

/* The child has default signal actions, and no signal blocked. Returns 0 after its exec, or an errno. */
int spawn(const struct spawner *s, const struct spawn_order *order, pid_t *pid);

#endif
