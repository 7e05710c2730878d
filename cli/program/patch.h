/* SPDX-License-Identifier: Apache-2.0 */
/* patch.h - uploads a program as its difference from the last one that was sent from this working directory.
 *
 * The gateway makes the same tar of it (api/blobs/patch.h). The Python client does the same (patch.py). */
#ifndef MILLRACE_CLI_PATCH_H
#define MILLRACE_CLI_PATCH_H

#include "cli/cli.h"
#include "common/buf.h"

/* Uploads the whole tar with this SHA-256. Prints any error. */
typedef enum outcome patch_fallback_fn(struct cli *cli, const struct buf *tar, const void *ctx);

/* Calls the fallback if a patch would not be much smaller than the tar, or if the gateway does not take it. id: the
 * SHA-256 of the tar. Prints any error. */
enum outcome patch_upload(struct cli *cli, const struct buf *tar, const char *id, patch_fallback_fn *fallback,
                          const void *ctx);

#endif
