/* SPDX-License-Identifier: Apache-2.0 */
/* png.c - reads and writes PNG chunks. A file is a signature and a sequence of chunks: length, name, data, CRC. If the
 * fourth letter of its name is lower case, a chunk may be copied into a file with different pixels. */
#include "kinds/image/run/metadata/png.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "kinds/image/run/metadata/previews.h"

#define SIGNATURE 8
#define CHUNK_HEAD 8
#define CHUNK_CRC 4
#define LOWER_CASE 0x20 /* the bit that marks a lower-case letter */
#define METRES_PER_INCH 0.0254

#define PROFILE_HEAD "icc\0" /* the profile's name; the string's final NUL selects deflate */

#define XMP_HEAD "XML:com.adobe.xmp\0\0\0\0" /* keyword; uncompressed, no language, no translation */
#define XMP_HEAD_LEN 22

static size_t get(const unsigned char *at)
{
    return (size_t)at[0] << 24 | (size_t)at[1] << 16 | (size_t)at[2] << 8 | at[3];
}

bool png_next(const unsigned char *file, size_t len, struct png_chunk *c)
{
    size_t at = c->end;

    if (at > len || len - at < CHUNK_HEAD + CHUNK_CRC || get(file + at) > len - at - CHUNK_HEAD - CHUNK_CRC)
        return false;
    c->at = at;
    c->bytes = file + at + CHUNK_HEAD;
    c->len = get(file + at);
    c->end = at + CHUNK_HEAD + c->len + CHUNK_CRC;
    return true;
}

bool png_is(const struct png_chunk *c, const char *name) { return memcmp(c->bytes - 4, name, 4) == 0; }

static bool begins(const struct png_chunk *c, const char *text, size_t len)
{
    return c->len >= len && memcmp(c->bytes, text, len) == 0;
}

/* ---- reading ---- */

/* Without acTL, viewers ignore the frames. An fcTL before IDAT describes the first picture; each later one adds one. */
int png_count_frames(const unsigned char *file, size_t len)
{
    struct png_chunk c = {.end = SIGNATURE};
    bool             is_animated = false;
    int              count = 1;

    while (png_next(file, len, &c) && !png_is(&c, "IDAT"))
        is_animated = is_animated || png_is(&c, "acTL");
    while (is_animated && png_next(file, len, &c))
        count += png_is(&c, "fcTL");
    return count;
}

/* The chunks other than iCCP that describe colours. */
static bool is_colour(const struct png_chunk *c)
{
    return png_is(c, "gAMA") || png_is(c, "cHRM") || png_is(c, "sRGB") || png_is(c, "cICP");
}

static void read_resolution(struct metadata *meta, const struct png_chunk *c)
{
    double unit;

    if (c->len != 9 || !get(c->bytes) || !get(c->bytes + 4))
        return;
    unit = c->bytes[8] == 1 ? METRES_PER_INCH : 1;
    meta->resolution =
        (struct resolution){unit * (double)get(c->bytes), unit * (double)get(c->bytes + 4), c->bytes[8] == 1};
}

/* packed: a zlib stream. An ICC profile starts with its own length. */
static void unpack_profile(struct buf *profile, const unsigned char *packed, size_t packed_len)
{
    unsigned char head[4] = {0};
    uLongf        len = sizeof head;
    int           rc = uncompress(head, &len, packed, packed_len);

    if (rc != Z_BUF_ERROR || get(head) <= sizeof head || get(head) > METADATA_PART_MAX)
        return;
    len = get(head) + 3; /* some writers pad the profile to a multiple of 4 */
    if (uncompress((unsigned char *)buf_reserve(profile, len), &len, packed, packed_len) == Z_OK)
        profile->len += len;
}

void png_read_profile(struct buf *profile, const unsigned char *file, size_t len)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c) && !png_is(&c, "IDAT")) {
        size_t head = png_is(&c, "iCCP") ? strnlen((const char *)c.bytes, c.len) + 2 : c.len; /* name, NUL, method */

        if (head < c.len) {
            unpack_profile(profile, c.bytes + head, c.len - head);
            return;
        }
    }
}

void png_read_metadata(struct metadata *meta, const unsigned char *file, size_t len)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c)) {
        if (png_is(&c, "eXIf"))
            metadata_set_exif(meta, c.bytes, c.len);
        else if (png_is(&c, "iTXt") && begins(&c, XMP_HEAD, XMP_HEAD_LEN) && !meta->xmp.len)
            metadata_add(&meta->xmp, c.bytes + XMP_HEAD_LEN, c.len - XMP_HEAD_LEN);
        else if (png_is(&c, "pHYs"))
            read_resolution(meta, &c);
        else if (is_colour(&c) || c.bytes[-1] & LOWER_CASE)
            metadata_add(&meta->native, file + c.at, c.end - c.at);
    }
}

/* Recognises text chunks that contain the old image, by their keyword or by previews.h. */
static bool shows_old_image(const struct png_chunk *c)
{
    static const char *const names[] = {
        "Raw profile type ",      /* ImageMagick's compressed EXIF and similar */
        "XML:com.adobe.xmp",      /* compressed XMP; png_read_metadata extracts only the uncompressed form */
        "mxfile", "mxGraphModel", /* the source of a draw.io diagram */
        "application/vnd.excalidraw+json"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (begins(c, names[i], strlen(names[i])))
            return true;
    return previews_within(c->bytes, c->len);
}

void png_filter_native(struct buf *native, const struct metadata_view *view)
{
    struct png_chunk c = {.end = 0};
    size_t           kept = 0;

    while (png_next((unsigned char *)native->data, native->len, &c)) {
        if (is_colour(&c) ? view->is_recoloured : shows_old_image(&c))
            continue;
        memmove(native->data + kept, native->data + c.at, c.end - c.at);
        kept += c.end - c.at;
    }
    native->len = kept;
}

/* ---- writing ---- */

static void put(struct buf *out, size_t value)
{
    unsigned char bytes[4] = {(unsigned char)(value >> 24), (unsigned char)(value >> 16), (unsigned char)(value >> 8),
                              (unsigned char)value};

    buf_append(out, bytes, sizeof bytes);
}

static void add_chunk(struct buf *out, const char *name, const char *head, size_t head_len, const struct buf *bytes)
{
    size_t start = out->len + 4;

    if (!bytes->len)
        return;
    put(out, head_len + bytes->len);
    buf_append(out, name, 4);
    buf_append(out, head, head_len);
    buf_append(out, bytes->data, bytes->len);
    put(out, crc32_z(0, (const unsigned char *)out->data + start, out->len - start));
}

static void add_profile(struct buf *out, const struct buf *profile)
{
    struct buf packed = {0};
    uLongf     len = compressBound(profile->len);

    if (!profile->len)
        return;
    if (compress((unsigned char *)buf_reserve(&packed, len), &len, (const unsigned char *)profile->data, profile->len))
        abort(); /* out of memory, as in buf.h */
    packed.len = len;
    add_chunk(out, "iCCP", PROFILE_HEAD, sizeof PROFILE_HEAD, &packed);
    buf_free(&packed);
}

void png_write_metadata(struct buf *out, const struct metadata *meta)
{
    add_profile(out, &meta->profile);
    buf_append(out, meta->native.data, meta->native.len);
    add_chunk(out, "eXIf", "", 0, &meta->exif);
    add_chunk(out, "iTXt", XMP_HEAD, XMP_HEAD_LEN, &meta->xmp);
}

static void add_resolution(struct buf *out, const struct metadata_view *view)
{
    struct buf    bytes = {0};
    unsigned      density[2];
    unsigned char is_metric = metadata_density(view, METRES_PER_INCH, INT32_MAX, density);

    if (!is_metric && density[0] == density[1])
        return;
    put(&bytes, density[0]);
    put(&bytes, density[1]);
    buf_append(&bytes, &is_metric, 1);
    add_chunk(out, "pHYs", "", 0, &bytes);
    buf_free(&bytes);
}

/* libvips 8.16 adds its own eXIf, which hides ours, and writes the horizontal resolution for both directions. */
size_t png_rewrite_head(struct buf *out, const unsigned char *file, size_t len, const struct buf *meta,
                        const struct metadata_view *view)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c)) {
        if (png_is(&c, "IDAT"))
            return c.at;
        if (png_is(&c, "IHDR")) {
            buf_append(out, file, c.end);
            buf_append(out, meta->data, meta->len);
            add_resolution(out, view);
        } else if (!png_is(&c, "eXIf") && !png_is(&c, "pHYs")) {
            buf_append(out, file + c.at, c.end - c.at);
        }
    }
    return 0;
}
