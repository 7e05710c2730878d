/* SPDX-License-Identifier: Apache-2.0 */
/* exif.h - reads and updates EXIF, which has the format of a TIFF file without pixels.
 *
 * EXIF is edited in place, because maker notes contain absolute offsets that only the maker's software can adjust. */
#ifndef MILLRACE_IMAGE_EXIF_H
#define MILLRACE_IMAGE_EXIF_H

#include "kinds/image/run/metadata/metadata.h"

/* Returns 1 (upright) to 8; 1 if the tag is missing. */
int exif_orientation(const struct buf *exif);

struct resolution exif_resolution(const struct buf *exif);

/* Whether a TIFF file has GeoTIFF's tags that tie its pixels to places. */
bool exif_is_georeferenced(const unsigned char *file, size_t len);

/* Updates size, resolution and orientation. If the pixels have changed, removes thumbnails and other previews. */
void exif_update(struct buf *exif, const struct metadata_view *view);

/* Adds the view's resolution if the EXIF lacks one, creating the EXIF if needed. Call after exif_update. */
void exif_add_resolution(struct buf *exif, const struct metadata_view *view);

/* Splits the tags of a TIFF file into EXIF, XMP, IPTC and resources. */
void exif_read_tiff(struct metadata *meta, const unsigned char *file, size_t len);

/* Adds metadata to a TIFF file that has only pixel tags; the resolution comes from the EXIF. Changes the file's header,
 * and fills `tail` with bytes to append to the file. Returns false if the file is not a TIFF. */
bool exif_write_tiff(struct buf *tail, unsigned char *file, size_t len, const struct metadata *meta);

#endif
