/* SPDX-License-Identifier: Apache-2.0 */
/* pack.h - files and folders of this machine as the tar of a program, the same one as long as they are the same.
 *
 * docs/guide/sending-files.md has the rules. The Python client follows them too (files.py), and
 * tests/unit/test_packers.py holds both to one table.
 */
#ifndef MILLRACE_CLI_PACK_H
#define MILLRACE_CLI_PACK_H

#include "common/buf.h"

#define PACK_MAX (UINT64_C(1) << 30) /* bytes of all files: somebody meant another folder */

/* paths: NULL behind the last. skipped: folders that are left out, the same. Appends the tar to out, and to notice a
 * line for the user if something else was left out. ERR_IO, ERR_PARAM, ERR_TOO_LARGE. */
enum err pack(const char *const *paths, const char *const *skipped, struct buf *out, struct buf *notice,
              struct fault *why) MUST_CHECK;

#endif
