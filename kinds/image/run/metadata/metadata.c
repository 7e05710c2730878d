/* SPDX-License-Identifier: Apache-2.0 */
/* metadata.c - see the header. */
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

void notes_add(struct buf *part, const void *bytes, size_t len)
{
    if (len && len <= NOTES_PART_MAX - part->len)
        buf_append(part, bytes, len);
}

void notes_set_exif(struct notes *notes, const unsigned char *bytes, size_t len)
{
    size_t skip = len >= EXIF_MARK_LEN && memcmp(bytes, EXIF_MARK, EXIF_MARK_LEN) == 0 ? EXIF_MARK_LEN : 0;

    if (!notes->exif.len)
        notes_add(&notes->exif, bytes + skip, len - skip);
}

void notes_read(struct notes *notes, enum image_format from, const unsigned char *file, size_t len)
{
    switch (from) {
    case IMAGE_JPEG:
        jpeg_read_notes(notes, file, len);
        break;
    case IMAGE_PNG:
        png_read_notes(notes, file, len);
        break;
    case IMAGE_WEBP:
        webp_read_notes(notes, file, len);
        break;
    case IMAGE_TIFF:
        exif_read_tiff(notes, file, len);
        break;
    default: /* a GIF has none that matter */
        break;
    }
}

/* How much a resolution says. Programs that know none write 72 or 96. */
static int weight(const struct resolution *r)
{
    if (!r->has_unit)
        return r->x > 0;
    return r->x == r->y && (r->x == 72 || r->x == 96) ? 2 : 3;
}

void notes_resolve(const struct notes *notes, bool is_on_side, struct notes_view *view)
{
    struct resolution exif = exif_resolution(&notes->exif);
    struct resolution r = weight(&exif) > weight(&notes->resolution) ? exif : notes->resolution;

    if (exif.has_unit && fabs(exif.x - r.x) < 1 && fabs(exif.y - r.y) < 1)
        r = exif; /* the same, and not rounded */
    view->x_dpi = is_on_side ? r.y : r.x;
    view->y_dpi = is_on_side ? r.x : r.y;
    view->is_unitless = !r.has_unit;
}

bool notes_density(const struct notes_view *view, double per_inch, double most, unsigned out[2])
{
    double x = view->x_dpi, y = view->y_dpi, larger = fmax(x, y), factor = 1 / per_inch;
    bool   fits = !view->is_unitless && rint(fmin(x, y) * factor) >= 1 && rint(larger * factor) <= most;

    out[0] = out[1] = 1;
    if (!fits && x == y)
        return false;
    if (!fits)
        factor = larger <= most && x == floor(x) && y == floor(y) ? 1 : most / larger;
    out[0] = (unsigned)fmax(rint(x * factor), 1);
    out[1] = (unsigned)fmax(rint(y * factor), 1);
    return fits;
}

static void remove_pictures(struct notes *notes, enum image_format from, const struct notes_view *view)
{
    pictures_wipe(&notes->iptc, 0);
    resources_renew(&notes->resources);
    if (from == IMAGE_JPEG)
        jpeg_renew_own(&notes->own);
    else
        png_renew_own(&notes->own, view);
}

void notes_renew(struct notes *notes, enum image_format from, enum image_format to, const struct notes_view *view)
{
    if (notes->exif.len)
        exif_renew(&notes->exif, view);
    xmp_renew(&notes->xmp, view);
    if (from != to)
        notes->own.len = 0;
    if (view->is_changed)
        remove_pictures(notes, from, view);
    if (to == IMAGE_JPEG) /* it has no other place */
        resources_add_iptc(&notes->resources, &notes->iptc);
}

void notes_strip(struct notes *notes)
{
    notes->exif.len = notes->xmp.len = notes->iptc.len = notes->resources.len = notes->own.len = 0;
}

void notes_free(struct notes *notes)
{
    buf_free(&notes->exif);
    buf_free(&notes->xmp);
    buf_free(&notes->iptc);
    buf_free(&notes->resources);
    buf_free(&notes->profile);
    buf_free(&notes->own);
}
