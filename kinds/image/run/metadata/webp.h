/* SPDX-License-Identifier: Apache-2.0 */
/* webp.h - the chunks of a WebP file. */
#ifndef MILLRACE_IMAGE_WEBP_H
#define MILLRACE_IMAGE_WEBP_H

#include "kinds/image/run/metadata/metadata.h"

void webp_read_metadata(struct metadata *meta, const unsigned char *file, size_t len);

struct webp_pixels {
    size_t at, len; /* within a file */
};

/* Builds a new file as head + the pixel chunks of `file` + tail, with this metadata. False if `file` has no pixels. */
bool webp_wrap(struct buf *head, struct buf *tail, const unsigned char *file, size_t len, const struct metadata *meta,
               const struct metadata_view *view, struct webp_pixels *pixels);

#endif
