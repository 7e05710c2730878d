/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.h - what an image file says beside its pixels, on the way into another file. Pure; takes any bytes.
 *
 *   notes_read -> notes_renew -> jpeg_write_notes, png_write_notes, webp_wrap or exif_write_tiff -> notes_free
 *
 * Everything is kept byte for byte, except what describes the pixels as they were: sizes, resolution, orientation, and
 * pictures of the old image, which may show what is not to be seen any more. notes_renew corrects or removes those.
 */
#ifndef MILLRACE_IMAGE_METADATA_H
#define MILLRACE_IMAGE_METADATA_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "kinds/image/spec/ops.h"

#define NOTES_PART_MAX (8 << 20) /* bytes of each part below; what is beyond is left out */

/* Pixels per inch. Without a unit, only the shape of a pixel. Zeroed: the file gives none. */
struct resolution {
    double x, y;
    bool   has_unit;
};

struct notes {
    struct buf exif;      /* a TIFF file without pixels */
    struct buf xmp;       /* a packet of XML */
    struct buf iptc;      /* a row of data sets */
    struct buf resources; /* Photoshop's, one of which may hold IPTC too */
    struct buf profile;   /* of the colours. notes_read takes that of a JPEG alone */
    struct buf own;       /* what only files of the same format can have: segments of a JPEG, chunks of a PNG */

    struct resolution resolution; /* of JFIF or pHYs; see notes_resolve */
};

/* The new image. */
struct notes_view {
    int    width, height;
    double x_dpi, y_dpi;  /* 0: it has no resolution */
    bool   is_unitless;   /* they give the shape of a pixel alone */
    bool   is_moved;      /* what the image shows lies elsewhere in it, or is gone */
    bool   is_scaled;     /* a pixel stands for another length */
    bool   is_changed;    /* its pixels are others */
    bool   is_recoloured; /* a profile, or none, tells its colours now, whatever a PNG had for it */
};

/* Adds what a file of this format says; notes begins zeroed. */
void notes_read(struct notes *notes, enum image_format from, const unsigned char *file, size_t len);

/* Gives the view the resolution that the file has in its head or in EXIF. is_on_side: after a quarter turn. */
void notes_resolve(const struct notes *notes, bool is_on_side, struct notes_view *view);

/* The resolution as two whole numbers from 1 to most, in pixels per unit; an inch is per_inch units. If it has no unit,
 * or does not fit, they give the shape of a pixel alone, and the result is false. */
bool notes_density(const struct notes_view *view, double per_inch, double most, unsigned out[2]);

/* Adds bytes to a part, unless that gets too long. */
void notes_add(struct buf *part, const void *bytes, size_t len);

/* Takes these bytes for EXIF, with or without the mark that JPEG puts in front, unless there is some already. */
void notes_set_exif(struct notes *notes, const unsigned char *bytes, size_t len);

/* from, to: the formats of the old file and the new one. */
void notes_renew(struct notes *notes, enum image_format from, enum image_format to, const struct notes_view *view);

/* Leaves the profile alone. */
void notes_strip(struct notes *notes);

void notes_free(struct notes *notes);

#endif
