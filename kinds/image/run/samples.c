/* SPDX-License-Identifier: Apache-2.0 */
/* samples.c - reads the sample format from a file's header, where libvips hides or misreads it. */
#include "kinds/image/run/pipeline.h"

#include <math.h>
#include <string.h>

#include "kinds/image/run/metadata/tiff.h"

enum { TAG_KIND = 254, TAG_BITS = 258, TAG_COMPRESSION = 259, TAG_COLOURS = 262, TAG_PER_PIXEL = 277 };
enum { TAG_PALETTE = 320, TAG_FORMAT = 339, TAG_LUMA = 529, TAG_SUBSAMPLING = 530, TAG_RANGES = 532 };
enum { WHITE_IS_0, BLACK_IS_0, RGB, PALETTE, MASK, CMYK, YCBCR, CIE_LAB = 8, ICC_LAB, ITU_LAB };
enum { OLD_JPEG = 6, JPEG, APERIO_JPEG_2000 = 33003, LAST_JPEG_2000 = 33005, JPEG_2000 = 34712 };
enum { FORMAT_UNSIGNED = 1, FORMAT_SIGNED, FORMAT_FLOAT, FORMAT_COUNT };

static unsigned read_tag(const struct tiff *t, uint64_t dir, unsigned id, unsigned fallback)
{
    struct tiff_tag tag;

    return tiff_find(t, dir, id, &tag) ? (unsigned)tiff_number(t, &tag, 0) : fallback;
}

/* DNG, NEF and similar raw files are TIFFs that start with a small preview; CR2 has a signature. */
static bool is_raw(const struct tiff *t, uint64_t first)
{
    return read_tag(t, first, TAG_KIND, 0) & 1 || (t->len > 10 && memcmp(t->bytes + 8, "CR", 2) == 0);
}

/* A 1-bit palette may contain any two colours. */
static bool is_black_and_white(const struct tiff *t, uint64_t first)
{
    struct tiff_tag palette;

    if (!tiff_find(t, first, TAG_PALETTE, &palette))
        return true;
    for (unsigned i = 0; i < 6; i++) { /* both reds, both greens, both blues */
        uint64_t level = tiff_number(t, &palette, i);

        if (level != tiff_number(t, &palette, i % 2) || (level && level != UINT8_MAX && level >> 8 != UINT8_MAX))
            return false;
    }
    return true;
}

/* JPEG decoders convert YCbCr to RGB. With subsampled chroma, libvips also converts it or rejects the file. */
static bool stays_ycbcr(const struct tiff *t, uint64_t first)
{
    unsigned compression = read_tag(t, first, TAG_COMPRESSION, 1);

    return read_tag(t, first, TAG_SUBSAMPLING, 2) == 1 && compression != OLD_JPEG && compression != JPEG &&
           compression != JPEG_2000 && (compression < APERIO_JPEG_2000 || compression > LAST_JPEG_2000);
}

/* Data bands are kept in a TIFF. Other formats drop them if strip asks for that, and colour bands remain. */
static enum err check_bands(struct pipeline *p, unsigned colours, unsigned per_pixel)
{
    unsigned count = colours <= BLACK_IS_0 || colours == PALETTE || colours == MASK ? 1 : colours == CMYK ? 4 : 3;
    enum err e = pipeline_read_bands(p, per_pixel > count && per_pixel <= UINT16_MAX ? (int)(per_pixel - count) : 0);

    if (e || !p->bands.has_data || (p->to == IMAGE_TIFF && pipeline_keeps_samples(p) && colours <= RGB))
        return e;
    if (p->to != IMAGE_TIFF && colours > BLACK_IS_0)
        return p->task->args->integer[ARG_STRIP]
                   ? ERR_OK
                   : fault_set(&p->task->why, ERR_BODY,
                               "the image has %u bands, and only a TIFF keeps those that are neither colour nor "
                               "alpha: request a TIFF, or add strip=1 to drop them",
                               per_pixel);
    return fault_set(&p->task->why, ERR_BODY,
                     "the image has %u bands, and some are neither colour nor alpha: extract the colour bands (vips "
                     "extract_band), or request a TIFF and avoid gray, sharpen and a slanted rotate",
                     per_pixel);
}

/* Fills p->samples and p->bands from the tags. Rejects files that libvips would misread or refuse without a reason. */
static enum err read_tiff(struct pipeline *p)
{
    static const char *const names[FORMAT_COUNT] = {"", "", "signed ", "floating-point "};
    struct tiff              t;
    uint64_t                 first;
    unsigned                 bits, format, colours, per_pixel;

    if (!tiff_open(&t, p->file->bytes, p->file->len, &first))
        return ERR_OK;
    if (is_raw(&t, first))
        return fault_set(&p->task->why, ERR_BODY,
                         "not an image that can be read: it is a camera's raw file; export it as TIFF or JPEG first");
    bits = read_tag(&t, first, TAG_BITS, 1);
    format = read_tag(&t, first, TAG_FORMAT, FORMAT_UNSIGNED);
    colours = read_tag(&t, first, TAG_COLOURS, BLACK_IS_0);
    per_pixel = read_tag(&t, first, TAG_PER_PIXEL, 1);
    p->samples.bits = (int)bits;
    p->samples.is_whole = format == FORMAT_UNSIGNED;
    p->samples.is_negative = !p->samples.is_whole && colours == WHITE_IS_0;
    p->samples.is_bilevel = bits == 1 && per_pixel == 1 && (colours != PALETTE || is_black_and_white(&t, first));
    p->samples.is_ycbcr = colours == YCBCR && per_pixel > 1 && stays_ycbcr(&t, first);
    if (colours == ICC_LAB || colours == ITU_LAB || (p->samples.is_ycbcr && (bits != 8 || per_pixel != 3)))
        return fault_set(&p->task->why, ERR_BODY, "the colours of the image are %s; save it as RGB first",
                         colours == YCBCR ? "YCbCr, but not 3 samples of 8 bits" : "ICCLab or ITULab");
    if (colours == CMYK && (!p->samples.is_whole || bits > 16))
        return fault_set(&p->task->why, ERR_BODY,
                         "the image is CMYK with signed, floating-point or 32-bit samples; save it with 8 or 16 bits");
    if ((bits & (bits - 1)) == 0 && bits <= 32 && (format != FORMAT_FLOAT || bits == 32))
        return check_bands(p, colours, per_pixel);
    return fault_set(&p->task->why, ERR_BODY,
                     "the image has %ssamples of %u bits; those of 1, 2, 4, 8, 16 and 32 bits are taken, and "
                     "floating-point ones of 32",
                     format < FORMAT_COUNT ? names[format] : "", bits);
}

enum { PNG_DEPTH = 24, PNG_COLOUR_TYPE };

enum err pipeline_samples(struct pipeline *p)
{
    const unsigned char *file = p->file->bytes;

    if (p->from == IMAGE_TIFF)
        return read_tiff(p);
    p->samples.is_bilevel =
        p->from == IMAGE_PNG && p->file->len > PNG_COLOUR_TYPE && file[PNG_DEPTH] == 1 && file[PNG_COLOUR_TYPE] == 0;
    return ERR_OK;
}

/* Leaves `values` unchanged if the file lacks the tag. */
static void read_ratios(const struct pipeline *p, unsigned id, double *values, unsigned count)
{
    struct tiff     t;
    struct tiff_tag tag;
    uint64_t        first;

    if (tiff_open(&t, p->file->bytes, p->file->len, &first) && tiff_find(&t, first, id, &tag) &&
        tag.type == TIFF_RATIONAL && tag.count == count)
        for (unsigned i = 0; i < count; i++)
            values[i] = tiff_ratio(&t, &tag, i);
}

/* Uses the file's YCbCrCoefficients and ReferenceBlackWhite tags, or their defaults. */
enum err pipeline_convert_ycbcr(struct pipeline *p)
{
    double     w[3] = {0.299, 0.587, 0.114}, ranges[3][2] = {{0, 255}, {128, 255}, {128, 255}};
    double     factors[3], offsets[3], red, blue;
    VipsImage *matrix;
    enum err   e;

    read_ratios(p, TAG_LUMA, w, 3);
    read_ratios(p, TAG_RANGES, (double *)ranges, 6);
    for (int i = 0; i < 3; i++) {
        factors[i] = (i ? 127 : 255) / fmax(ranges[i][1] - ranges[i][0], 1);
        offsets[i] = -ranges[i][0] * factors[i];
    }
    red = 2 - 2 * w[0];
    blue = 2 - 2 * w[2];
    w[1] = fmax(w[1], 0.001);
    matrix = vips_image_new_matrixv(3, 3, 1.0, 0.0, red, 1.0, -blue * w[2] / w[1], -red * w[0] / w[1], 1.0, blue, 0.0);
    e = pipeline_step(p, vips_linear(p->image, &p->next, factors, offsets, 3, NULL));
    if (!e)
        e = pipeline_step(p, vips_recomb(p->image, &p->next, matrix, NULL));
    g_object_unref(matrix);
    return e ? e : pipeline_round(p, VIPS_FORMAT_UCHAR);
}
