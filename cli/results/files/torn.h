/* SPDX-License-Identifier: Apache-2.0 */
/* torn.h - recognises a collected file whose name reached the disk before a power cut, but not all its bytes.
 *
 * The ledger cannot tell, since it is not synced either. An extended attribute is journaled like the name. */
#ifndef MILLRACE_CLI_TORN_H
#define MILLRACE_CLI_TORN_H

#include <stdbool.h>

/* Call after the last write, and before the rename; again after a change of its time. Does nothing if the file system
 * has no extended attributes. */
void torn_mark(const char *path, const char *digest);

/* Whether the file, which now has this digest, has lost bytes since its mark, and `whole` has all that are left. */
bool torn_is_part_of(const char *path, const char *digest, const char *whole);

#endif
