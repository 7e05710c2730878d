/* SPDX-License-Identifier: Apache-2.0 */
/* root_cache.c - a child builds the root and sends its namespaces. An executor runs one job at a time, so the state is
 * a static. */
#include "kinds/command/run/sandbox/root_cache.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/sys/compat.h"
#include "common/sys/reap.h"
#include "common/tempdir.h"
#include "kinds/command/run/sandbox/descriptors.h"
#include "kinds/command/run/sandbox/root.h"
#include "kinds/command/run/sandbox/userns.h"

#define VALID_MS 1000
#define BUILD_AT_JOB 3 /* of those in a row with one description; a root for a single job would only add work */

static struct {
    struct cached_root root;        /* -1: none */
    int                mount_table; /* the host's, opened before the root was built */
    struct buf         description;
    int                job_count;
    int64_t            valid_until_ms; /* monotonic */
} cache = {.root = {-1, -1}, .mount_table = -1};

/* ---- the child ---- */

/* Tries the steps that only the jobs of a cached root take. Their guard removes the private folder from within this
 * user namespace, where root has no special rights to a TMPDIR of another user. */
static bool is_usable(const struct cached_root *root)
{
    return access(tempdir(), W_OK) == 0 && setns(root->mounts, CLONE_NEWNS) == 0 && unshare(CLONE_NEWNS) == 0 &&
           userns_unshare(userns_open_self());
}

/* Sends nothing on failure. The job then builds its own root, and reports the cause if that fails too. */
static _Noreturn void build_and_send(const struct sandbox *box, uid_t uid, gid_t gid, int socket)
{
    struct cached_root root;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    socket = dup2(socket, STDIN_FILENO);
    compat_close_range(STDERR_FILENO + 1, ~0U);
    if (!userns_map(uid, gid) || root_build(box, &(struct fault){0}) ||
        mount(".", CACHED_ROOT_PATH, NULL, MS_MOVE, NULL))
        _exit(EXIT_FAILURE);
    root.user = open("/proc/self/ns/user", O_RDONLY | O_CLOEXEC);
    root.mounts = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC);
    if (is_usable(&root) && descriptors_send(socket, "", 1, &root.user, 1))
        (void)descriptors_send(socket, "", 1, &root.mounts, 1);
    _exit(EXIT_SUCCESS);
}

/* ---- the executor ---- */

static void close_all(void)
{
    int *const fds[] = {&cache.root.mounts, &cache.root.user, &cache.mount_table};

    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++) {
        if (*fds[i] >= 0)
            close(*fds[i]);
        *fds[i] = -1;
    }
}

static void build(const struct sandbox *box)
{
    uid_t uid = geteuid();
    gid_t gid = getegid();
    int   pair[2];
    pid_t pid;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return;
    cache.mount_table = open("/proc/self/mounts", O_RDONLY | O_CLOEXEC);
    pid = (pid_t)syscall(SYS_clone, CLONE_NEWUSER | CLONE_NEWNS | SIGCHLD, NULL, NULL, NULL, NULL);
    if (pid == 0)
        build_and_send(box, uid, gid, pair[1]);
    reap_child(pid, NULL);
    cache.root.user = descriptors_receive(pair[0]);
    cache.root.mounts = descriptors_receive(pair[0]);
    close(pair[0]);
    close(pair[1]);
    if (cache.mount_table < 0 || cache.root.user < 0 || cache.root.mounts < 0)
        close_all();
}

static bool is_valid_for(const struct buf *description)
{
    return mono_ms() < cache.valid_until_ms && description->len == cache.description.len &&
           memcmp(description->data, cache.description.data, description->len) == 0 &&
           poll(&(struct pollfd){.fd = cache.mount_table, .events = POLLPRI}, 1, 0) == 0;
}

const struct cached_root *root_cache_find(const struct sandbox *box)
{
    struct buf description = {0};

    root_describe(box, &description);
    if (is_valid_for(&description)) {
        buf_free(&description);
    } else {
        root_cache_drop();
        cache.description = description;
        cache.valid_until_ms = mono_ms() + VALID_MS;
    }
    if (++cache.job_count == BUILD_AT_JOB)
        build(box);
    return cache.root.mounts < 0 ? NULL : &cache.root;
}

int root_cache_expire(void)
{
    int64_t left_ms = cache.valid_until_ms - mono_ms();

    if (left_ms <= 0)
        root_cache_drop();
    return cache.root.mounts < 0 ? -1 : (int)left_ms;
}

void root_cache_drop(void)
{
    close_all();
    buf_free(&cache.description);
    cache.job_count = 0;
    cache.valid_until_ms = 0;
}
