/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.c - the rules that all formats share. */
#include "kinds/image/run/metadata/metadata.h"

#include <math.h>
#include <string.h>

#include "kinds/image/run/metadata/exif.h"
#include "kinds/image/run/metadata/jpeg.h"
#include "kinds/image/run/metadata/previews.h"
#include "kinds/image/run/metadata/png.h"
#include "kinds/image/run/metadata/resources.h"
#include "kinds/image/run/metadata/webp.h"
#include "kinds/image/run/metadata/xmp.h"

#define EXIF_MARK "Exif\0\0"
#define EXIF_MARK_LEN 6

void metadata_add(struct buf *part, const void *bytes, size_t len)
{
    if (len && len <= METADATA_PART_MAX - part->len)
        buf_append(part, bytes, len);
}

void metadata_set_exif(struct metadata *meta, const unsigned char *bytes, size_t len)
{
    size_t skip = len >= EXIF_MARK_LEN && memcmp(bytes, EXIF_MARK, EXIF_MARK_LEN) == 0 ? EXIF_MARK_LEN : 0;

    if (!meta->exif.len)
        metadata_add(&meta->exif, bytes + skip, len - skip);
}

void metadata_read(struct metadata *meta, enum image_format from, const unsigned char *file, size_t len)
{
    switch (from) {
    case IMAGE_JPEG:
        jpeg_read_metadata(meta, file, len);
        break;
    case IMAGE_PNG:
        png_read_metadata(meta, file, len);
        break;
    case IMAGE_WEBP:
        webp_read_metadata(meta, file, len);
        break;
    case IMAGE_TIFF:
        exif_read_tiff(meta, file, len);
        break;
    default: /* a GIF has no metadata worth keeping */
        break;
    }
}

/* Programs that do not know the real resolution write 72 or 96. */
static int credibility(const struct resolution *r)
{
    if (!r->has_unit)
        return r->x > 0;
    return r->x == r->y && (r->x == 72 || r->x == 96) ? 2 : 3;
}

void metadata_resolution(const struct metadata *meta, bool is_on_side, struct metadata_view *view)
{
    struct resolution exif = exif_resolution(&meta->exif);
    struct resolution r = credibility(&exif) > credibility(&meta->resolution) ? exif : meta->resolution;

    if (exif.has_unit && fabs(exif.x - r.x) < 1 && fabs(exif.y - r.y) < 1)
        r = exif; /* the same value, but not rounded */
    view->x_dpi = is_on_side ? r.y : r.x;
    view->y_dpi = is_on_side ? r.x : r.y;
    view->is_unitless = !r.has_unit;
}

bool metadata_density(const struct metadata_view *view, double per_inch, double max, unsigned out[2])
{
    double x = view->x_dpi, y = view->y_dpi, larger = fmax(x, y), factor = 1 / per_inch;
    bool   fits = !view->is_unitless && rint(fmin(x, y) * factor) >= 1 && rint(larger * factor) <= max;

    out[0] = out[1] = 1;
    if (!fits && x == y)
        return false;
    if (!fits)
        factor = larger <= max && x == floor(x) && y == floor(y) ? 1 : max / larger;
    out[0] = (unsigned)fmax(rint(x * factor), 1);
    out[1] = (unsigned)fmax(rint(y * factor), 1);
    return fits;
}

static void remove_previews(struct metadata *meta, enum image_format from, const struct metadata_view *view)
{
    previews_wipe(&meta->iptc, 0);
    resources_update(&meta->resources);
    if (from == IMAGE_JPEG)
        jpeg_filter_native(&meta->native);
    else
        png_filter_native(&meta->native, view);
}

void metadata_update(struct metadata *meta, enum image_format from, enum image_format to,
                     const struct metadata_view *view)
{
    if (meta->exif.len)
        exif_update(&meta->exif, view);
    xmp_update(&meta->xmp, view);
    if (from != to)
        meta->native.len = 0;
    if (view->is_changed)
        remove_previews(meta, from, view);
    if (to == IMAGE_JPEG) /* JPEG stores IPTC only as a Photoshop resource */
        resources_add_iptc(&meta->resources, &meta->iptc);
}

void metadata_strip(struct metadata *meta)
{
    meta->exif.len = meta->xmp.len = meta->iptc.len = meta->resources.len = meta->native.len = 0;
}

void metadata_free(struct metadata *meta)
{
    buf_free(&meta->exif);
    buf_free(&meta->xmp);
    buf_free(&meta->iptc);
    buf_free(&meta->resources);
    buf_free(&meta->profile);
    buf_free(&meta->native);
}
