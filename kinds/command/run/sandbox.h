/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox.h - what a program sees that a client has sent: the system's programs and libraries, its interpreter, its own
 * files, and no other process.
 *
 * Its room is made of namespaces (user, mount, pid, ipc), without any privilege. /job is the private folder of the run,
 * and the one place that it can write to, beside /tmp and /dev/shm, which end with it. Files of the user that runs it,
 * other jobs and what they left are not there; nor is the rest of /etc, where settings with passwords may lie.
 *
 *   guard --room_fork--> first process of the room --fork--> the program (room_fork returns 0 there)
 *
 * When the first process is killed, the kernel ends all that is in the room.
 *
 * Where the host allows no namespaces, landlock.h makes what it can of the same struct room.
 */
#ifndef MILLRACE_COMMAND_SANDBOX_H
#define MILLRACE_COMMAND_SANDBOX_H

#include <glob.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/sys/sandbox_mode.h"
#include "common/err.h"
#include "kinds/command/run/folder.h"

#define ROOM_HOME "/job" /* the private folder */
#define ROOM_WORK "work" /* in it: where the program starts */

struct room {
    enum sandbox_mode    apart;
    const struct folder *folder;
    const char          *program;     /* folder of its files, which are copied to ROOM_WORK; NULL: none */
    const char          *interpreter; /* absolute path; it is shown with what it was installed with */
    char *const         *folders;     /* absolute paths that are shown, too, read-only; NULL behind the last, or NULL */
    uint64_t             memory_max;  /* bytes of the files in /dev/shm, which count for no process; > 0 */
};

/* The paths that every program may read, in gl_pathv; globfree is owed. Some of them may not exist. */
glob_t room_system(void);

/* The devices that it may write to as well; NULL after the last. */
extern const char *const room_devices[];

/* Where the interpreter is installed; "": nowhere. A virtual environment has a link to another installation. */
struct room_prefixes {
    char called[PATH_MAX], real[PATH_MAX];
};
struct room_prefixes room_prefixes(const struct room *r);

/* Accepts NULL: a listed command has no room. */
static inline bool room_has_namespaces(const struct room *r) { return r && r->apart == SANDBOX_NAMESPACES; }

/* For a process that is to bring programs into rooms: as fork does, but the child has a user namespace of its own, in
 * which it may join those that are made below it. It keeps that right over an exec. -1: errno; a child that cannot be
 * made so ends. */
pid_t room_fork_owner(void);

/* Makes a room for a program that such an owner brings: it joins the namespaces of the first process. Returns that one;
 * it ends when the last other end of the pipe `alive` is closed. failed: as below; closed when the room is ready. The
 * caller belongs to the owner's user namespace from then on. -1: errno. */
pid_t room_open(const struct room *r, pid_t owner, int alive, int failed);

/* Makes a process in a new room. Returns 0 in the program's process, else the first process of the room: *ended
 * (owned) gets the status of the program, as waitpid gives it, when that has ended. failed: a descriptor to which a
 * struct fault is written where the room cannot be made. -1: errno. */
pid_t room_fork(const struct room *r, int *ended, int failed);

/* In the program's process, last: it gives up all capabilities. ERR_IO. */
enum err room_settle(const struct room *r, struct fault *why) MUST_CHECK;

#endif
