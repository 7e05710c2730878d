/* SPDX-License-Identifier: Apache-2.0 */
/* previews.h - finds images embedded in metadata: JPEG files, and files encoded as text. */
#ifndef MILLRACE_IMAGE_PREVIEWS_H
#define MILLRACE_IMAGE_PREVIEWS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

/* True if the bytes contain a JPEG file, or enough base64 or hex to encode an image. */
bool previews_within(const void *bytes, size_t len);

/* True if the text contains enough base64 or hex to encode an image. */
bool previews_in_text(const char *text, size_t len);

/* From this offset on, overwrites encoded files with spaces and JPEG files with zeros. A JPEG at the end is cut off. */
void previews_wipe(struct buf *b, size_t from);

#endif
