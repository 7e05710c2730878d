/* SPDX-License-Identifier: Apache-2.0 */
/* jpeg.h - the segments of a JPEG file in front of its pixels. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_JPEG_H
#define MILLRACE_IMAGE_JPEG_H

#include "kinds/image/run/metadata/metadata.h"

#define JPEG_START 2 /* bytes that every file begins with */

/* From the start of an image to the end of it; 0 if none begins here. len if it is cut short. */
size_t jpeg_length(const unsigned char *bytes, size_t len);

/* Sets all of notes, the profile too. */
void jpeg_read_notes(struct notes *notes, const unsigned char *file, size_t len);

/* Removes the segments from own that show or describe the old image. */
void jpeg_renew_own(struct buf *own);

/* Where the segments begin that an encoder wrote for decoders: after those that jpeg_write_notes replaces. */
size_t jpeg_skip_head(const unsigned char *file, size_t len);

/* Appends the start of a file, up to the segments for decoders. has_jfif: its colours are those of JFIF. What is too
 * long for a segment is left out. */
void jpeg_write_notes(struct buf *out, const struct notes *notes, const struct notes_view *view, bool has_jfif);

#endif
