/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.h - carries an image's metadata from the input file to the output file.
 * All code in this folder is pure and accepts any bytes.
 *
 *   metadata_read -> metadata_update -> {jpeg,png}_write_metadata, webp_wrap or exif_write_tiff -> metadata_free
 *
 * Everything is kept byte for byte, except what describes the old pixels: size, resolution, orientation, and previews,
 * which may show what the user wanted to remove. metadata_update corrects or removes those. */
#ifndef MILLRACE_IMAGE_METADATA_H
#define MILLRACE_IMAGE_METADATA_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"
#include "kinds/image/spec/ops.h"

#define METADATA_PART_MAX (8 << 20) /* bytes of each buffer below; further data is dropped */

/* Pixels per inch; without a unit, only the pixel aspect ratio. Zeroed if the file has none. */
struct resolution {
    double x, y;
    bool   has_unit;
};

struct metadata {
    struct buf exif;      /* a TIFF file without pixels */
    struct buf xmp;       /* XML */
    struct buf iptc;      /* a sequence of data sets */
    struct buf resources; /* Photoshop image resources, which may also contain IPTC */
    struct buf profile;   /* ICC profile; metadata_read sets it only for JPEG */
    struct buf native;    /* JPEG segments or PNG chunks that only the same format can hold */

    struct resolution resolution; /* from JFIF or pHYs; see metadata_resolution */
};

/* The output image. */
struct metadata_view {
    int    width, height;
    double x_dpi, y_dpi;  /* 0: no resolution */
    bool   is_unitless;   /* x_dpi and y_dpi give only the pixel aspect ratio */
    bool   is_moved;      /* the content has moved within the image, or was cut off */
    bool   is_scaled;     /* the size has changed */
    bool   is_changed;    /* the pixels have changed */
    bool   is_recoloured; /* a PNG's colour chunks no longer apply */
};

/* *meta must start zeroed. */
void metadata_read(struct metadata *meta, enum image_format from, const unsigned char *file, size_t len);

/* Sets the view's resolution from the file's header or EXIF. is_on_side: the image was rotated by a quarter turn. */
void metadata_resolution(const struct metadata *meta, bool is_on_side, struct metadata_view *view);

/* Converts the resolution to two integers from 1 to max, in pixels per unit; an inch is per_inch units. If it has no
 * unit or does not fit, returns false and the integers give only the pixel aspect ratio. */
bool metadata_density(const struct metadata_view *view, double per_inch, double max, unsigned out[2]);

/* Appends bytes to a part, unless the part would exceed METADATA_PART_MAX. */
void metadata_add(struct buf *part, const void *bytes, size_t len);

/* Sets the EXIF unless it is already set. The bytes may start with JPEG's "Exif" signature. */
void metadata_set_exif(struct metadata *meta, const unsigned char *bytes, size_t len);

/* from, to: the formats of the input and the output. */
void metadata_update(struct metadata *meta, enum image_format from, enum image_format to,
                     const struct metadata_view *view);

/* Removes everything but the ICC profile and the resolution. */
void metadata_strip(struct metadata *meta);

void metadata_free(struct metadata *meta);

#endif
