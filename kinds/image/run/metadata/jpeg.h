/* SPDX-License-Identifier: Apache-2.0 */
/* jpeg.h - the segments that precede the pixels of a JPEG file. */
#ifndef MILLRACE_IMAGE_JPEG_H
#define MILLRACE_IMAGE_JPEG_H

#include "kinds/image/run/metadata/metadata.h"

#define JPEG_START 2 /* bytes of the start-of-image marker */

/* Returns the length of the JPEG image that starts at `bytes`: 0 if none does, len if it is truncated. */
size_t jpeg_length(const unsigned char *bytes, size_t len);

/* Reads all metadata, including the ICC profile. */
void jpeg_read_metadata(struct metadata *meta, const unsigned char *file, size_t len);

/* Removes the segments that show or describe the old image. */
void jpeg_filter_native(struct buf *native);

/* Returns the offset after the start marker and the JFIF segments. file: the encoder's output, without metadata. */
size_t jpeg_skip_head(const unsigned char *file, size_t len);

/* Appends the start marker and the metadata segments. has_jfif: the colours conform to JFIF. Omits metadata that is too
 * long for a segment. */
void jpeg_write_metadata(struct buf *out, const struct metadata *meta, const struct metadata_view *view, bool has_jfif);

#endif
