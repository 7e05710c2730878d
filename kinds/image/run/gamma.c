/* SPDX-License-Identifier: Apache-2.0 */
/* gamma.c - writes a minimal ICC profile: a 128-byte header, a table of tags (name, offset, length), and their values.
 * All numbers are big-endian. */
#include "kinds/image/run/gamma.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

#include "kinds/image/run/metadata/png.h"

#define SIGNATURE 8
#define COLOUR_TYPE 25     /* offset of the colour type in IHDR; the bit 2 means colour */
#define SRGB_GAMMA 0.45455 /* what encoders write for sRGB */
#define SAME_GAMMA 0.01
#define PROFILE_HEAD 128
#define TAG 12
#define SAME_POINT 0.002
#define CURVE_POINTS 256

enum { WHITE, RED, GREEN, BLUE, POINTS };
enum { CICP_BT709 = 1, CICP_BT2020 = 9, CICP_DISPLAY_P3 = 12 };                /* primaries */
enum { CICP_2_2 = 4, CICP_2_8, CICP_LINEAR = 8, CICP_PQ = 16, CICP_HLG = 18 }; /* curves */

/* Chromaticities x and y, in the order of cHRM. */
static const double srgb_points[POINTS][2] = {{0.3127, 0.329}, {0.64, 0.33}, {0.3, 0.6}, {0.15, 0.06}};
static const double bt2020_points[POINTS][2] = {{0.3127, 0.329}, {0.708, 0.292}, {0.17, 0.797}, {0.131, 0.046}};
static const double p3_points[POINTS][2] = {{0.3127, 0.329}, {0.68, 0.32}, {0.265, 0.69}, {0.15, 0.06}};

/* ---- reading the chunks ---- */

struct space {
    double gamma; /* 0: the curve of sRGB */
    double points[POINTS][2];
};

/* The data of the chunk before IDAT with this name and length (0: any), or NULL. */
static const unsigned char *find_chunk(const unsigned char *png, size_t len, const char *name, size_t chunk_len)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(png, len, &c) && !png_is(&c, "IDAT"))
        if (png_is(&c, name) && (!chunk_len || c.len == chunk_len))
            return c.bytes;
    return NULL;
}

static double read_fraction(const unsigned char *at)
{
    return at[0] ? 0 : (at[1] << 16 | at[2] << 8 | at[3]) / 100000.0;
}

/* Returns false for unknown primaries. Video curves are treated as sRGB, as browsers do. */
static bool read_cicp(const unsigned char *cicp, struct space *s)
{
    if (!cicp || (cicp[0] != CICP_BT709 && cicp[0] != CICP_BT2020 && cicp[0] != CICP_DISPLAY_P3))
        return false;
    if (cicp[0] != CICP_BT709)
        memcpy(s->points, cicp[0] == CICP_BT2020 ? bt2020_points : p3_points, sizeof s->points);
    s->gamma = cicp[1] == CICP_LINEAR ? 1 : cicp[1] == CICP_2_2 ? 1 / 2.2 : cicp[1] == CICP_2_8 ? 1 / 2.8 : 0;
    return true;
}

static struct space read_space(const unsigned char *png, size_t len)
{
    const unsigned char *gama = find_chunk(png, len, "gAMA", 4), *chrm = find_chunk(png, len, "cHRM", 32);
    struct space         s = {0};

    memcpy(s.points, srgb_points, sizeof s.points);
    if (find_chunk(png, len, "iCCP", 0) || read_cicp(find_chunk(png, len, "cICP", 4), &s) ||
        find_chunk(png, len, "sRGB", 0))
        return s;
    if (gama && read_fraction(gama) >= 0.01 && read_fraction(gama) <= 100)
        s.gamma = read_fraction(gama);
    for (size_t i = 0; chrm && i < (size_t)2 * POINTS; i++)
        s.points[i / 2][i % 2] = read_fraction(chrm + 4 * i);
    return s;
}

bool gamma_is_hdr(const unsigned char *png, size_t len)
{
    const unsigned char *cicp = find_chunk(png, len, "cICP", 4);

    return cicp && (cicp[1] == CICP_PQ || cicp[1] == CICP_HLG);
}

/* ---- primaries ---- */

static const double d50[3] = {0.9642, 1, 0.8249}; /* the reference white of all ICC profiles */

/* The Bradford matrix: cone responses to X, Y and Z. */
static const double cones[3][3] = {{0.8951, -0.7502, 0.0389}, {0.2664, 1.7135, -0.0685}, {-0.1614, 0.0367, 1.0296}};

static double determinant(const double *a, const double *b, const double *c)
{
    return a[0] * (b[1] * c[2] - b[2] * c[1]) - a[1] * (b[0] * c[2] - b[2] * c[0]) + a[2] * (b[0] * c[1] - b[1] * c[0]);
}

/* Solves out[0] a + out[1] b + out[2] c = sum by Cramer's rule. */
static void solve(const double *a, const double *b, const double *c, const double *sum, double out[3])
{
    double divisor = determinant(a, b, c);

    out[0] = determinant(sum, b, c) / divisor;
    out[1] = determinant(a, sum, c) / divisor;
    out[2] = determinant(a, b, sum) / divisor;
}

static void cone_response(const double xyz[3], double out[3])
{
    for (int i = 0; i < 3; i++)
        out[i] = xyz[0] * cones[0][i] + xyz[1] * cones[1][i] + xyz[2] * cones[2][i];
}

/* Computes XYZ of red, green and blue, adapted to add up to D50. Returns false if the points are not a colour space. */
static bool find_primaries(const struct space *s, double out[3][3])
{
    double response[POINTS][3], shares[3], target[3];
    bool   is_valid = true;

    for (int i = 0; i < POINTS; i++)
        cone_response((double[]){s->points[i][0], s->points[i][1], 1 - s->points[i][0] - s->points[i][1]}, response[i]);
    cone_response(d50, target);
    solve(response[RED], response[GREEN], response[BLUE], response[WHITE], shares);
    for (int i = 0; i < 3; i++) {
        double adapted[3];

        for (int k = 0; k < 3; k++)
            adapted[k] = shares[i] * response[RED + i][k] * target[k] / response[WHITE][k];
        solve(cones[0], cones[1], cones[2], adapted, out[i]);
        is_valid &= shares[i] > 0 && fabs(out[i][0]) + fabs(out[i][1]) + fabs(out[i][2]) < 10; /* false for NaN */
    }
    return is_valid;
}

static bool has_srgb_points(const struct space *s)
{
    for (int i = 0; i < 2 * POINTS; i++)
        if (fabs(s->points[i / 2][i % 2] - srgb_points[i / 2][i % 2]) > SAME_POINT)
            return false;
    return true;
}

/* ---- writing the profile ---- */

struct profile {
    unsigned char *bytes;
    size_t         tag, end; /* offsets of the next tag entry and the next value */
};

static void put(unsigned char *at, uint32_t value)
{
    for (int i = 0; i < 4; i++)
        at[i] = (unsigned char)(value >> (24 - 8 * i));
}

static void add_tag(struct profile *p, const char *name, const void *value, size_t len)
{
    memcpy(p->bytes + p->tag, name, 4);
    put(p->bytes + p->tag + 4, (uint32_t)p->end);
    put(p->bytes + p->tag + 8, (uint32_t)len);
    memcpy(p->bytes + p->end, value, len);
    p->tag += TAG;
    p->end += (len + 3) & ~(size_t)3;
}

static void add_point(struct profile *p, const char *name, const double xyz[3])
{
    unsigned char value[20] = "XYZ ";

    for (size_t i = 0; i < 3; i++)
        put(value + 8 + 4 * i, (uint32_t)lround(xyz[i] * 65536));
    add_tag(p, name, value, sizeof value);
}

static double srgb_to_linear(double sample)
{
    return sample <= 0.04045 ? sample / 12.92 : pow((sample + 0.055) / 1.055, 2.4);
}

/* A curve with one entry is an exponent; with more it is a lookup table. */
static void add_curve(struct profile *p, const char *name, double gamma)
{
    unsigned char value[12 + 2 * CURVE_POINTS] = "curv";
    size_t        count = gamma > 0 ? 1 : CURVE_POINTS;

    put(value + 8, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        long fixed = lround(gamma > 0 ? 256 / gamma : UINT16_MAX * srgb_to_linear((double)i / (CURVE_POINTS - 1)));

        value[12 + 2 * i] = (unsigned char)(fixed >> 8);
        value[13 + 2 * i] = (unsigned char)fixed;
    }
    add_tag(p, name, value, 12 + 2 * count);
}

static void add_texts(struct profile *p)
{
    /* ICC textDescriptionType: a header of 12 bytes, "gAMA\0", and 78 zeros for empty Unicode and ScriptCode names. */
    unsigned char name[95] = "desc\0\0\0\0\0\0\0\5gAMA";

    add_tag(p, "desc", name, sizeof name);
    add_tag(p, "cprt", "text\0\0\0\0none", 13);
}

static void write_head(struct profile *p, bool is_gray)
{
    static const unsigned char date[] = {0x07, 0xd0, 0, 1, 0, 1}; /* 2000-01-01 */

    put(p->bytes, (uint32_t)p->end);
    put(p->bytes + 8, 0x02100000); /* version 2.1 */
    memcpy(p->bytes + 12, is_gray ? "mntrGRAYXYZ " : "mntrRGB XYZ ", 12);
    memcpy(p->bytes + 24, date, sizeof date);
    memcpy(p->bytes + 36, "acsp", 4);
    put(p->bytes + 68, 0xf6d6); /* D50 */
    put(p->bytes + 72, 0x10000);
    put(p->bytes + 76, 0xd32d);
    put(p->bytes + PROFILE_HEAD, (uint32_t)((p->tag - PROFILE_HEAD - 4) / TAG));
}

size_t gamma_profile(const unsigned char *png, size_t len, unsigned char out[static GAMMA_PROFILE_BYTES])
{
    struct space   s = read_space(png, len);
    bool           is_gray = len > COLOUR_TYPE && !(png[COLOUR_TYPE] & 2);
    struct profile p = {out, PROFILE_HEAD + 4, PROFILE_HEAD + 4 + (is_gray ? 4 : 9) * TAG};
    double         primaries[3][3];

    if (is_gray || !find_primaries(&s, primaries)) {
        memcpy(s.points, srgb_points, sizeof s.points);
        find_primaries(&s, primaries);
    }
    if (has_srgb_points(&s) && (s.gamma == 0 || fabs(s.gamma - SRGB_GAMMA) < SAME_GAMMA))
        return 0;
    memset(out, 0, GAMMA_PROFILE_BYTES);
    add_texts(&p);
    add_point(&p, "wtpt", d50);
    if (is_gray) {
        add_curve(&p, "kTRC", s.gamma);
    } else {
        add_point(&p, "rXYZ", primaries[0]);
        add_point(&p, "gXYZ", primaries[1]);
        add_point(&p, "bXYZ", primaries[2]);
        add_curve(&p, "rTRC", s.gamma);
        add_curve(&p, "gTRC", s.gamma);
        add_curve(&p, "bTRC", s.gamma);
    }
    write_head(&p, is_gray);
    return p.end;
}
