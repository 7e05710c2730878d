/* SPDX-License-Identifier: Apache-2.0 */
/* png.h - the chunks of a PNG file in front of its pixels and behind them. Pure; takes any bytes. */
#ifndef MILLRACE_IMAGE_PNG_H
#define MILLRACE_IMAGE_PNG_H

#include "kinds/image/run/metadata/metadata.h"

struct png_chunk {
    size_t               at, end; /* with its length and its check sum */
    const unsigned char *bytes;   /* what it holds, borrowed */
    size_t               len;
};

/* The chunk behind c->end, which begins as 8, the length of the signature; false at the end, and where the file is
 * damaged. */
bool png_next(const unsigned char *file, size_t len, struct png_chunk *c);

bool png_is(const struct png_chunk *c, const char *name);

void png_read_notes(struct notes *notes, const unsigned char *file, size_t len);

/* Appends the profile of the iCCP chunk; nothing if there is none, or it is damaged or beyond NOTES_PART_MAX. */
void png_read_profile(struct buf *profile, const unsigned char *file, size_t len);

/* Removes the chunks from own that show the old image, or do not tell its colours any more. */
void png_renew_own(struct buf *own, const struct notes_view *view);

/* Appends chunks for the place behind IHDR. */
void png_write_notes(struct buf *out, const struct notes *notes);

/* Appends what goes before the pixels of a file that libvips writes: its chunks, those of png_write_notes, and the
 * view's resolution, if any. Returns the offset of the first IDAT chunk; 0, with `out` incomplete, if len ends too
 * early. */
size_t png_rewrite_head(struct buf *out, const unsigned char *file, size_t len, const struct buf *notes,
                        const struct notes_view *view);

#endif
