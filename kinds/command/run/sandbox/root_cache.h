/* SPDX-License-Identifier: Apache-2.0 */
/* root_cache.h - keeps the read-only part of a sandbox's root while an executor runs short jobs that need the same one.
 *
 * Copying a mount namespace is cheaper than mounting each path again. No process lives in the cached namespace, and no
 * job's folder is mounted in its root. A job's init process adds its mounts to a copy, and then moves into its own user
 * namespace, below the one that owns the cache.
 *
 * Before each job, the host's files and mount table are checked for changes. A root is dropped after a second in any
 * case, because it keeps all of the host's file systems in use. */
#ifndef MILLRACE_COMMAND_ROOT_CACHE_H
#define MILLRACE_COMMAND_ROOT_CACHE_H

#include "kinds/command/run/sandbox/sandbox.h"

#define CACHED_ROOT_PATH "/sys" /* where it is mounted: a folder that root_enter does not need */

struct cached_root {
    int user, mounts; /* descriptors of the namespaces */
};

/* Returns a root for this sandbox, borrowed until the next call of this module. NULL: the job must build its own. */
const struct cached_root *root_cache_find(const struct sandbox *box);

/* Drops the root if it is too old. Returns the ms until it will be, or -1 if there is none. */
int root_cache_expire(void);

void root_cache_drop(void);

#endif
