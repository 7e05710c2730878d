/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox.h - what a sent program can see: the system's programs and libraries, its interpreter and its own files.
 *
 * The sandbox consists of unprivileged user, mount, pid and ipc namespaces. The private folder is mounted at /job. Only
 * /job, /tmp and /dev/shm are writable, and they end with the run. Other processes, other jobs' files, the files of the
 * worker's user and most of /etc, which may hold passwords, are invisible.
 *
 *   guard --sandbox_start--> init process (pid 1) --vfork--> the program
 *
 * When the init process dies, the kernel kills everything in the sandbox. If the host allows no namespaces, landlock.h
 * enforces as much of the same struct sandbox as it can. */
#ifndef MILLRACE_COMMAND_SANDBOX_H
#define MILLRACE_COMMAND_SANDBOX_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/sys/sandbox_mode.h"
#include "common/err.h"
#include "kinds/command/run/files/data.h"
#include "kinds/command/run/files/folder.h"

#define SANDBOX_HOME "/job"          /* the private folder */
#define SANDBOX_PACKAGES "/packages" /* the virtual environment */
#define SANDBOX_WORK "work"          /* the program's working directory, inside the private folder */

struct sandbox {
    enum sandbox_mode    mode;
    const struct folder *folder;
    const char          *program;     /* folder whose files are copied to SANDBOX_WORK; NULL: none */
    const char          *packages;    /* folder of a virtual environment, shown read-only; NULL: none */
    struct data_view    *data;        /* shown read-only in SANDBOX_WORK; NULL: none */
    const char          *interpreter; /* absolute path */
    char *const         *folders;     /* more absolute paths to show read-only; NULL-terminated, or NULL */
    char *const         *writable;    /* the same for folders that the program may change */
    uint64_t             memory_max;  /* size of /dev/shm in bytes, whose files count for no process; > 0 */
    int                  shm_socket;  /* init sends a descriptor of /dev/shm here, which outlasts it; -1: none */

    char                    **installation; /* from installation_paths */
    const struct cached_root *root;         /* from root_cache_find, only for sandbox_start; NULL: build one */
};

/* Returns the paths that every program may read, NULL-terminated and borrowed; some may not exist. */
const char *const *sandbox_system(void);

/* Renews that list if it is older than a second. Call it before a fork, or each child has to. */
void sandbox_find_system(void);

/* The devices that every program may read and write; NULL-terminated. */
extern const char *const sandbox_devices[];

/* Sets the fault for a step of the setup that has failed with errno. Returns ERR_IO. */
enum err sandbox_refuse(struct fault *why, const char *what, const char *path);

/* Accepts NULL: a listed command has no sandbox. */
static inline bool sandbox_has_namespaces(const struct sandbox *box) { return box && box->mode == SANDBOX_NAMESPACES; }

/* Forks a warm interpreter into a new user namespace. The child keeps, even across exec, the capability to join the
 * namespaces created below that one. Returns as fork does; the child exits if its setup fails. */
pid_t sandbox_fork_owner(void);

/* Creates a sandbox for a fork of `owner` (from sandbox_fork_owner) to join, and moves the caller into the owner's user
 * namespace. Returns the init process, or -1 with errno. Init exits when the write end of the pipe `alive` is closed.
 * failed: as for sandbox_start; init closes it when the sandbox is ready. */
pid_t sandbox_open(const struct sandbox *box, pid_t owner, int alive, int failed);

/* Runs in the program's process, which shares the memory of init until it execs or exits. */
typedef void sandbox_exec_fn(const void *ctx);

/* Calls exec(ctx) in a new sandbox. Returns the init process, or -1 with errno. With box->root, the caller
 * joins its user namespace and closes its descriptors.
 * *ended (owned) delivers the program's wait status. If the setup fails, a struct fault is written to `failed`. */
pid_t sandbox_start(const struct sandbox *box, sandbox_exec_fn *exec, const void *ctx, int *ended, int failed);

/* Drops all capabilities: the last step of the setup in the program's process. ERR_IO. */
enum err sandbox_drop_capabilities(const struct sandbox *box, struct fault *why) MUST_CHECK;

#endif
