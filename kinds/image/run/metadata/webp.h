/* SPDX-License-Identifier: Apache-2.0 */
/* webp.h - the chunks of a WebP file. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_WEBP_H
#define MILLRACE_IMAGE_WEBP_H

#include "kinds/image/run/metadata/metadata.h"

void webp_read_notes(struct notes *notes, const unsigned char *file, size_t len);

struct webp_pixels {
    size_t at, len; /* within a file */
};

/* Makes a file of the pixels of another and these notes: head, pixels, tail. False if the other has none. */
bool webp_wrap(struct buf *head, struct buf *tail, const unsigned char *file, size_t len, const struct notes *notes,
               const struct notes_view *view, struct webp_pixels *pixels);

#endif
