/* SPDX-License-Identifier: Apache-2.0 */
/* tar.h - writes a POSIX ustar archive: for each file a header, its bytes and padding; then the end. */
#ifndef MILLRACE_GROUPS_TAR_H
#define MILLRACE_GROUPS_TAR_H

#include <stdint.h>

#include "common/buf.h"

/* name: fewer than 100 bytes. A size of 8 GiB or more is written in binary, as GNU tar does. */
void tar_put_header(struct buf *out, const char *name, uint64_t size, int64_t time_s);

/* Follows the `size` bytes of a file. */
void tar_put_padding(struct buf *out, uint64_t size);

void tar_put_end(struct buf *out);

#endif
