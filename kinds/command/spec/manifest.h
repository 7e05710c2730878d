/* SPDX-License-Identifier: Apache-2.0 */
/* manifest.h - reads manifest.json, the first entry of an archive of Python packages (docs/reference/packages.md).
 *
 * The manifest lets gateway and worker refuse an archive before they have read it. Its numbers are the sender's claim:
 * the worker stops unpacking when the archive exceeds them. */
#ifndef MILLRACE_COMMAND_MANIFEST_H
#define MILLRACE_COMMAND_MANIFEST_H

#include "kinds/kind.h"

#define MANIFEST_NAME "manifest.json"
#define MANIFEST_MAX (256UL << 10)
#define MANIFEST_HEAD_BYTES (MANIFEST_MAX + (16UL << 10)) /* of an archive: enough for its manifest */

struct manifest {
    char     abi[64];      /* Python's SOABI, such as cpython-311-x86_64-linux-gnu */
    char     glibc[16];    /* the oldest version that the packages run with; "": any */
    uint64_t files, bytes; /* of all other entries */
};

/* head: the first MANIFEST_HEAD_BYTES of the archive, or all of a shorter one. ERR_BODY. */
enum err manifest_parse(const char *head, size_t len, struct manifest *out, struct fault *why) MUST_CHECK;

/* The same for an archive in a file. ERR_BODY, ERR_IO. */
enum err manifest_read(int fd, struct manifest *out, struct fault *why) MUST_CHECK;

/* size: of the archive. ERR_TOO_LARGE. */
enum err manifest_check_limits(const struct manifest *m, uint64_t size, const struct package_limits *limits,
                               struct fault *why) MUST_CHECK;

#endif
