/* SPDX-License-Identifier: Apache-2.0 */
/* png.h - the chunks before and after the pixels of a PNG file. */
#ifndef MILLRACE_IMAGE_PNG_H
#define MILLRACE_IMAGE_PNG_H

#include "kinds/image/run/metadata/metadata.h"

struct png_chunk {
    size_t               at, end; /* the whole chunk, including length and CRC */
    const unsigned char *bytes;   /* the chunk's data, borrowed */
    size_t               len;
};

/* Reads the chunk at offset c->end (first 8 in a file, 0 in bare chunks) into c. False at the end or if damaged. */
bool png_next(const unsigned char *file, size_t len, struct png_chunk *c);

bool png_is(const struct png_chunk *c, const char *name);

/* Returns the number of pictures: more than 1 only for an animated PNG. */
int png_count_frames(const unsigned char *file, size_t len);

void png_read_metadata(struct metadata *meta, const unsigned char *file, size_t len);

/* Appends the iCCP chunk's profile, unless it is missing, damaged or larger than METADATA_PART_MAX. */
void png_read_profile(struct buf *profile, const unsigned char *file, size_t len);

/* Removes the chunks that show the old image or no longer describe the colours. */
void png_filter_native(struct buf *native, const struct metadata_view *view);

/* Appends the metadata chunks, which belong after IHDR. */
void png_write_metadata(struct buf *out, const struct metadata *meta);

/* Appends the part before the pixels of a file that libvips writes: its chunks, those from png_write_metadata, and the
 * view's resolution, if any. Returns the offset of the first IDAT chunk, or 0 (and `out` is incomplete) if len ends
 * before it. */
size_t png_rewrite_head(struct buf *out, const unsigned char *file, size_t len, const struct buf *meta,
                        const struct metadata_view *view);

#endif
