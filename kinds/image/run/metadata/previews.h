/* SPDX-License-Identifier: Apache-2.0 */
/* previews.h - pictures that hide in notes: whole JPEG files, and files written as text. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_PREVIEWS_H
#define MILLRACE_IMAGE_PREVIEWS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

/* Whether bytes hold a JPEG file, or so much base64 or hex that it could be one. */
bool pictures_within(const void *bytes, size_t len);

/* Whether text has so much base64 or hex in it. */
bool pictures_as_text(const char *text, size_t len);

/* Fills JPEG files from this offset on with zeros, or cuts them off where they are the last bytes; fills files written
 * as text with blanks. */
void pictures_wipe(struct buf *b, size_t from);

#endif
