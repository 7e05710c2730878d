/* SPDX-License-Identifier: Apache-2.0 */
/* colours.c - colour management. Operations work on gray or RGB of 8 or 16 bits; anything else is converted, with the
 * file's ICC profile if it has one. */
#include "kinds/image/run/pipeline.h"

#include <math.h>
#include <string.h>

#include "kinds/image/run/gamma.h"
#include "kinds/image/run/metadata/png.h"

#define PROFILE_SPACE 16 /* offset of the 4-letter colour space in an ICC profile */
#define OVERSHOOT 16     /* sharpening may overshoot black or white by 1/16 of the range */

/* ---- profiles ---- */

static bool has_profile(const struct pipeline *p, const char *space)
{
    const void *profile;
    size_t      len;

    return vips_image_get_typeof(p->image, VIPS_META_ICC_NAME) &&
           !vips_image_get_blob(p->image, VIPS_META_ICC_NAME, &profile, &len) && len > PROFILE_SPACE + 4 &&
           memcmp((const char *)profile + PROFILE_SPACE, space, 4) == 0;
}

/* Converts to sRGB with the embedded profile, or with libvips' default for this colour space. */
static enum err transform(struct pipeline *p, bool is_embedded)
{
    int      depth = p->image->BandFmt == VIPS_FORMAT_USHORT ? 16 : 8;
    enum err e = pipeline_step(
        p, vips_icc_transform(p->image, &p->next, "srgb", "embedded", is_embedded, "input_profile",
                              p->image->Type == VIPS_INTERPRETATION_CMYK ? "cmyk" : "srgb", "intent",
                              VIPS_INTENT_PERCEPTUAL, "black_point_compensation", TRUE, "depth", depth, NULL));

    if (!e)
        vips_image_remove(p->image, VIPS_META_ICC_NAME); /* no profile means sRGB */
    return e;
}

/* Alpha bypasses the conversion: libvips 8.18 scales that of CMYK as if it had 8 bits. */
static enum err convert_cmyk(struct pipeline *p)
{
    VipsImage *alpha = NULL;
    enum err   e = ERR_OK;

    if (p->image->Bands == 5 && p->image->BandFmt == VIPS_FORMAT_USHORT)
        e = pipeline_step(p, vips_extract_band(p->image, &alpha, 4, NULL) ||
                                 vips_extract_band(p->image, &p->next, 0, "n", 4, NULL));
    if (!e)
        e = transform(p, has_profile(p, "CMYK"));
    if (!e && alpha)
        e = pipeline_step(p, vips_bandjoin2(p->image, alpha, &p->next, NULL));
    g_clear_object(&alpha);
    return e;
}

static bool is_gray(const struct pipeline *p) { return p->image->Bands - vips_image_hasalpha(p->image) < 3; }

bool pipeline_has_profile(const struct pipeline *p) { return has_profile(p, is_gray(p) ? "GRAY" : "RGB "); }

enum err pipeline_standard(struct pipeline *p)
{
    if (pipeline_has_profile(p))
        return transform(p, true);
    if (vips_image_get_typeof(p->image, VIPS_META_ICC_NAME)) /* a profile for another colour space is useless */
        vips_image_remove(p->image, VIPS_META_ICC_NAME);
    return ERR_OK;
}

/* Converts the background from sRGB to the image's profile, as 0 to 255. Leaves `colour` unchanged on failure. */
static void match_background(const struct pipeline *p, double colour[3])
{
    VipsImage  *pixel = vips_image_new_from_memory_copy(p->background, 3, 1, 1, 3, VIPS_FORMAT_UCHAR);
    VipsImage  *lab = NULL, *own = NULL;
    uint16_t   *samples = NULL;
    const void *profile;
    size_t      len;

    vips_error_freeze(); /* errors here do not matter, but earlier ones must stay */
    if (pixel && !vips_image_get_blob(p->image, VIPS_META_ICC_NAME, &profile, &len) &&
        !vips_icc_import(pixel, &lab, "input_profile", "srgb", NULL)) {
        vips_image_set_blob_copy(lab, VIPS_META_ICC_NAME, profile, len);
        if (!vips_icc_export(lab, &own, "depth", 16, NULL))
            samples = vips_image_write_to_memory(own, &len);
    }
    for (int i = 0; i < 3 && samples; i++)
        colour[i] = samples[own->Bands < 3 ? 0 : i] / 257.0;
    vips_error_thaw();
    g_free(samples);
    g_clear_object(&own);
    g_clear_object(&lab);
    g_clear_object(&pixel);
}

int pipeline_background(const struct pipeline *p, double *out, int max)
{
    double c[3] = {p->background[0], p->background[1], p->background[2]};
    double range = p->image->BandFmt == VIPS_FORMAT_USHORT ? 257 : 1;
    int    count = p->image->Bands < max ? p->image->Bands : max;

    if (pipeline_has_profile(p) && c[0] + c[1] + c[2] < 3 * UINT8_MAX) /* white is white in every profile */
        match_background(p, c);
    for (int i = 0; i < count; i++)
        out[i] = rint(range * (is_gray(p) ? 0.2126 * c[0] + 0.7152 * c[1] + 0.0722 * c[2] : c[i < 3 ? i : 2]));
    return count;
}

/* ---- samples ---- */

#define BIT(op) (1u << (op))
#define QUARTER OP_COUNT /* a rotation by quarter turns, which needs no interpolation */

/* One bit for each operation in the plan. */
static unsigned used_operations(const struct image_plan *plan)
{
    unsigned bits = 0;

    for (int i = 0; i < plan->count; i++)
        bits |=
            BIT(plan->ops[i].code == OP_ROTATE && image_quarter_turns(plan->ops[i].number) >= 0 ? QUARTER
                                                                                                : plan->ops[i].code);
    return bits;
}

bool pipeline_keeps_samples(const struct pipeline *p)
{
    return p->to == IMAGE_TIFF && !p->samples.is_negative &&
           !(used_operations(p->plan) & (BIT(OP_ROTATE) | BIT(OP_GRAY) | BIT(OP_SHARPEN)));
}

bool pipeline_is_bilevel(const struct pipeline *p)
{
    return p->samples.is_bilevel && p->image->Bands == 1 &&
           !(used_operations(p->plan) & ~(BIT(QUARTER) | BIT(OP_FLIP) | BIT(OP_CROP) | BIT(OP_GRAY)));
}

int pipeline_depth(const struct pipeline *p)
{
    bool is_deep = p->image->Type == VIPS_INTERPRETATION_RGB16 || p->image->Type == VIPS_INTERPRETATION_GREY16;

    return pipeline_is_bilevel(p) ? 1 : is_deep ? 16 : 8;
}

bool pipeline_keeps_gamma(const struct pipeline *p)
{
    return p->from == IMAGE_PNG && p->to == IMAGE_PNG && !p->task->args->integer[ARG_STRIP] &&
           !(used_operations(p->plan) & BIT(OP_GRAY));
}

/* Guesses the value of white from the largest sample. Returns 0 if there is no good guess. */
static double find_white(VipsBandFormat format, double max)
{
    double type_max = format == VIPS_FORMAT_CHAR    ? INT8_MAX
                      : format == VIPS_FORMAT_SHORT ? INT16_MAX
                      : format == VIPS_FORMAT_INT   ? INT32_MAX
                                                    : UINT32_MAX;

    if (!vips_band_format_isint(format))
        return max <= 16 ? 1 : max <= 255 ? 255 : 0; /* highlights may exceed white */
    if (max <= UINT16_MAX)
        return fmin(type_max, max <= UINT8_MAX ? UINT8_MAX : UINT16_MAX);
    return max > type_max / 4 ? type_max : 0;
}

/* Finds the smallest and the largest sample. This consumes the image, so it is loaded again. */
static enum err measure(struct pipeline *p, double ends[2])
{
    enum err e = pipeline_step(p, vips_stats(p->image, &p->next, NULL));

    if (e)
        return e;
    memcpy(ends, p->image->data, 2 * sizeof *ends); /* the first row of vips_stats starts with min and max */
    e = pipeline_step(p, pipeline_load(p, 1, &p->next));
    return e ? e : pipeline_drop_data(p);
}

/* Scales samples from 0..white to 16 bits, with straight alpha and 0 as black. */
static enum err stretch(struct pipeline *p, double white)
{
    double   factors[2] = {-1, 1}, offsets[2] = {UINT16_MAX, 0}; /* alpha is never inverted */
    enum err e = pipeline_step(p, vips_linear1(p->image, &p->next, UINT16_MAX / white, 0, NULL));

    if (!e && p->bands.is_multiplied)
        e = pipeline_step(p, vips_unpremultiply(p->image, &p->next, "max_alpha", (double)UINT16_MAX, NULL));
    p->bands.is_multiplied = false;
    if (!e && p->samples.is_negative)
        e = pipeline_step(p, vips_linear(p->image, &p->next, factors, offsets, p->image->Bands == 2 ? 2 : 1, NULL));
    return e ? e : pipeline_round(p, VIPS_FORMAT_USHORT);
}

static enum err convert_to_16_bits(struct pipeline *p)
{
    VipsInterpretation type = p->image->Bands < 3 ? VIPS_INTERPRETATION_GREY16 : VIPS_INTERPRETATION_RGB16;
    double             ends[2], white;
    enum err           e = measure(p, ends);

    if (e)
        return e;
    white = find_white(p->image->BandFmt, ends[1]);
    if (!white || ends[0] < -white / OVERSHOOT)
        return fault_set(&p->task->why, ERR_BODY,
                         "the image has %s samples from %g to %g, and the value of white is unknown: scale them "
                         "to 0 to %s, or request a TIFF and avoid gray, sharpen and a slanted rotate",
                         vips_enum_nick(VIPS_TYPE_BAND_FORMAT, p->image->BandFmt), ends[0], ends[1],
                         vips_band_format_isint(p->image->BandFmt) ? "65535" : "1");
    e = stretch(p, white);
    if (!e)
        e = pipeline_step(p, vips_copy(p->image, &p->next, "interpretation", type, NULL));
    return e || type == VIPS_INTERPRETATION_GREY16 ? e : pipeline_standard(p); /* such profiles are often linear */
}

static enum err check_samples(struct pipeline *p)
{
    VipsBandFormat format = p->image->BandFmt;

    if (format == VIPS_FORMAT_UCHAR || format == VIPS_FORMAT_USHORT)
        return ERR_OK;
    if (p->samples.is_whole && p->samples.bits <= 16) /* libvips has unpremultiplied them to floats */
        return pipeline_round(p, p->samples.bits > 8 ? VIPS_FORMAT_USHORT : VIPS_FORMAT_UCHAR);
    return pipeline_keeps_samples(p) ? ERR_OK : convert_to_16_bits(p);
}

/* ---- files ---- */

/* Lab in a TIFF is relative to D50, as in ICC profiles; vips_colourspace would assume D65. */
static enum err convert_lab(struct pipeline *p)
{
    VipsImage *bits = NULL, *deep = NULL, *alpha = NULL;
    bool       is_deep = p->samples.bits > 8;
    enum err   e = ERR_OK;

    if (p->image->BandFmt == VIPS_FORMAT_SHORT && p->image->Bands > 3) /* the alpha band is unsigned 16-bit */
        e = pipeline_step(p, vips_extract_band(p->image, &bits, 3, NULL) ||
                                 vips_copy(bits, &deep, "format", VIPS_FORMAT_USHORT, NULL) ||
                                 vips_linear1(deep, &alpha, is_deep ? 1 : 1 / 257.0, 0, NULL) ||
                                 vips_extract_band(p->image, &p->next, 0, "n", 3, NULL));
    if (!e)
        e = pipeline_step(p, vips_colourspace(p->image, &p->next, VIPS_INTERPRETATION_LAB, NULL));
    if (!e)
        e = pipeline_step(
            p, vips_icc_export(p->image, &p->next, "output_profile", "srgb", "depth", is_deep ? 16 : 8, NULL));
    if (!e && alpha)
        e = pipeline_step(p, vips_bandjoin2(p->image, alpha, &p->next, NULL));
    if (!e && alpha)
        e = pipeline_round(p, is_deep ? VIPS_FORMAT_USHORT : VIPS_FORMAT_UCHAR);
    g_clear_object(&alpha);
    g_clear_object(&deep);
    g_clear_object(&bits);
    return e;
}

/* libpng drops some profiles that other programs accept, so we read it. Other chunks may replace a profile. */
static enum err read_png_profile(struct pipeline *p)
{
    unsigned char made[GAMMA_PROFILE_BYTES];
    struct buf    profile = {0};

    png_read_profile(&profile, p->file->bytes, p->file->len);
    if (!profile.len) {
        if (gamma_is_hdr(p->file->bytes, p->file->len) && !pipeline_keeps_gamma(p))
            return fault_set(&p->task->why, ERR_BODY,
                             "the image is HDR (PQ or HLG), which only a cICP chunk can record: keep it a PNG, "
                             "without gray and strip, or export it as SDR first");
        buf_append(&profile, made, gamma_profile(p->file->bytes, p->file->len, made));
        p->has_made_profile = profile.len > 0;
    }
    if (profile.len)
        vips_image_set_blob_copy(p->image, VIPS_META_ICC_NAME, profile.data, profile.len);
    if (profile.len && !pipeline_has_profile(p)) /* a profile for another colour space is useless */
        vips_image_remove(p->image, VIPS_META_ICC_NAME);
    buf_free(&profile);
    return ERR_OK;
}

enum err pipeline_colours(struct pipeline *p)
{
    enum err e = p->from == IMAGE_PNG ? read_png_profile(p) : pipeline_drop_data(p);

    if (e)
        return e;
    if (p->samples.is_ycbcr)
        return pipeline_convert_ycbcr(p);
    switch (p->image->Type) {
    case VIPS_INTERPRETATION_MULTIBAND:
    case VIPS_INTERPRETATION_B_W:
    case VIPS_INTERPRETATION_GREY16:
    case VIPS_INTERPRETATION_RGB:
    case VIPS_INTERPRETATION_sRGB:
    case VIPS_INTERPRETATION_RGB16:
    case VIPS_INTERPRETATION_scRGB: /* floating-point samples */
        return check_samples(p);
    case VIPS_INTERPRETATION_CMYK:
        return convert_cmyk(p);
    case VIPS_INTERPRETATION_LABQ:
    case VIPS_INTERPRETATION_LABS:
    case VIPS_INTERPRETATION_LAB:
        e = convert_lab(p);
        break;
    default: /* XYZ and similar */
        e = pipeline_step(p, vips_colourspace(p->image, &p->next, VIPS_INTERPRETATION_sRGB, NULL));
    }
    if (!e)
        vips_image_remove(p->image, VIPS_META_ICC_NAME); /* no profile means sRGB */
    return e;
}
