/* SPDX-License-Identifier: Apache-2.0 */
/* exif.h - EXIF: what cameras write about an image, as a TIFF file without pixels. Pure; takes any bytes.
 *
 * It is changed in place: maker notes have offsets that count from the start, and nobody but the maker can correct
 * them. */
#ifndef MILLRACE_IMAGE_EXIF_H
#define MILLRACE_IMAGE_EXIF_H

#include "kinds/image/run/metadata/metadata.h"

/* 1 (upright) to 8; 1 if it gives none. */
int exif_orientation(const struct buf *exif);

struct resolution exif_resolution(const struct buf *exif);

/* Corrects sizes, resolution and orientation. If the pixels have changed, removes thumbnails and all other pictures. */
void exif_renew(struct buf *exif, const struct notes_view *view);

/* Adds the view's resolution to EXIF that lacks it, or makes EXIF for it. After exif_renew. */
void exif_add_resolution(struct buf *exif, const struct notes_view *view);

/* The tags of a TIFF file as EXIF, XMP and so on. */
void exif_read_tiff(struct notes *notes, const unsigned char *file, size_t len);

/* Adds the notes to a TIFF file that has its pixels' tags alone; its resolution becomes that of their EXIF. tail: what
 * follows the file, whose header is changed. False if that is no TIFF file. */
bool exif_write_tiff(struct buf *tail, unsigned char *file, size_t len, const struct notes *notes);

#endif
