/* SPDX-License-Identifier: Apache-2.0 */
/* bands.c - the extra bands of a TIFF: alpha, and data such as infrared or a mask. libvips treats every extra band as
 * straight alpha, both when it filters and when it writes. */
#include "kinds/image/run/pipeline.h"

#include "kinds/image/run/metadata/tiff.h"

enum { TAG_EXTRA = 338 };
enum { EXTRA_DATA, EXTRA_MULTIPLIED, EXTRA_ALPHA };

/* The ExtraSamples tag; its count is 0 if it is missing. */
static struct tiff_tag find_extras(struct tiff *t, const void *file, size_t len)
{
    struct tiff_tag tag;
    uint64_t        first;

    if (tiff_open(t, file, len, &first) && tiff_find(t, first, TAG_EXTRA, &tag) && tag.type == TIFF_SHORT && tag.len)
        return tag;
    return (struct tiff_tag){.count = 0};
}

/* libvips unpremultiplies as if every sample had 8 or 16 bits, so it gets a copy that declares the alpha straight. */
static enum err keep_multiplied(struct pipeline *p, const struct tiff *t, size_t at)
{
    enum err e = pipeline_afford(p, (double)t->len);

    if (e)
        return e;
    buf_append(&p->patched, t->bytes, t->len);
    tiff_put((unsigned char *)p->patched.data + at, t->is_big_endian, EXTRA_ALPHA, 2);
    p->bands.is_multiplied = true;
    return ERR_OK;
}

enum err pipeline_read_bands(struct pipeline *p, int extra)
{
    struct tiff     t;
    struct tiff_tag tag = find_extras(&t, p->file->bytes, p->file->len);
    int             alpha = 0;

    while (alpha < extra && (uint64_t)alpha < tag.count && tiff_number(&t, &tag, (uint64_t)alpha) == EXTRA_DATA)
        alpha++;
    p->bands.extra = extra;
    p->bands.alpha = (alpha < extra && (uint64_t)alpha < tag.count) || (extra == 1 && !tag.count) ? alpha : -1;
    p->bands.has_data = extra > (p->bands.alpha >= 0);
    if (p->bands.alpha >= 0 && tiff_number(&t, &tag, (uint64_t)alpha) == EXTRA_MULTIPLIED &&
        (!p->samples.is_whole || p->samples.bits > 16))
        return keep_multiplied(p, &t, tag.at + 2 * (size_t)alpha);
    return ERR_OK;
}

enum err pipeline_drop_data(struct pipeline *p)
{
    VipsImage *colours = NULL, *alpha = NULL;
    int        count = p->image->Bands - p->bands.extra, rc;

    if (!p->bands.has_data || p->to == IMAGE_TIFF)
        return ERR_OK;
    if (p->bands.alpha < 0)
        return pipeline_step(p, vips_extract_band(p->image, &p->next, 0, "n", count, NULL));
    rc = vips_extract_band(p->image, &colours, 0, "n", count, NULL) ||
         vips_extract_band(p->image, &alpha, count + p->bands.alpha, NULL) ||
         vips_bandjoin2(colours, alpha, &p->next, NULL);
    g_clear_object(&colours);
    g_clear_object(&alpha);
    return pipeline_step(p, rc);
}

bool pipeline_has_straight_alpha(const struct pipeline *p)
{
    return vips_image_hasalpha(p->image) && !p->bands.is_multiplied && !(p->bands.has_data && p->to == IMAGE_TIFF);
}

enum err pipeline_weigh(struct pipeline *p, bool is_undone)
{
    VipsImage *colours = NULL, *alpha = NULL, *weighed = NULL;
    int        count = p->image->Bands - 1;
    int        rc = vips_extract_band(p->image, &colours, 0, "n", count, NULL) ||
             vips_extract_band(p->image, &alpha, count, NULL) ||
             (is_undone ? vips_divide : vips_multiply)(colours, alpha, &weighed, NULL) ||
             vips_bandjoin2(weighed, alpha, &p->next, NULL);

    g_clear_object(&colours);
    g_clear_object(&alpha);
    g_clear_object(&weighed);
    return pipeline_step(p, rc);
}

void pipeline_label_bands(const struct pipeline *p, unsigned char *file, size_t len)
{
    struct tiff     from, to;
    struct tiff_tag before, after;

    if (!p->bands.has_data && !p->bands.is_multiplied)
        return;
    before = find_extras(&from, p->file->bytes, p->file->len);
    after = find_extras(&to, file, len);
    for (uint64_t i = 0; i < after.count; i++) {
        uint64_t kind = tiff_number(&from, &before, i);

        tiff_put(file + after.at + 2 * i, to.is_big_endian,
                 kind == EXTRA_MULTIPLIED && !p->bands.is_multiplied ? EXTRA_ALPHA : kind, 2);
    }
}
