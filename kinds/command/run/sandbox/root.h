/* SPDX-License-Identifier: Apache-2.0 */
/* root.h - builds the file tree of a namespace sandbox, in the caller's own mount namespace. */
#ifndef MILLRACE_COMMAND_ROOT_H
#define MILLRACE_COMMAND_ROOT_H

#include "common/buf.h"
#include "kinds/command/run/sandbox/sandbox.h"

/* 1. Builds the read-only part, which has nothing of the job but its packages, and makes it the working directory. It
 *    is mounted over the private folder's "tmp". ERR_IO. */
enum err root_build(const struct sandbox *box, struct fault *why) MUST_CHECK;

/* 2. Adds the job's own mounts to the working directory, makes that the root, and unmounts the host's tree. ERR_IO,
 *    ERR_PARAM. */
enum err root_enter(const struct sandbox *box, struct fault *why) MUST_CHECK;

/* Appends which files and links root_build would use now. Mounts below them are not described. */
void root_describe(const struct sandbox *box, struct buf *out);

#endif
