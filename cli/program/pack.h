/* SPDX-License-Identifier: Apache-2.0 */
/* pack.h - packs local files and folders into the tar of a program. The same files always give the same tar.
 *
 * docs/guide/sending-files.md has the rules. tests/unit/test_packers.py checks this packer and the Python client's
 * (files.py) against the same cases. */
#ifndef MILLRACE_CLI_PACK_H
#define MILLRACE_CLI_PACK_H

#include "common/buf.h"

#define PACK_MAX (UINT64_C(1) << 30) /* total bytes; more suggests the wrong folder */

/* Appends the tar of paths and modules to out, without the folders in skipped. modules: the absolute paths of editable
 * installs, in the order of sys.path. The lists end with NULL, and the last two may be NULL. If anything else was
 * omitted, appends a line for the user to notice. ERR_IO, ERR_PARAM, ERR_TOO_LARGE. */
enum err pack(const char *const *paths, const char *const *modules, const char *const *skipped, struct buf *out,
              struct buf *notice, struct fault *why) MUST_CHECK;

#endif
