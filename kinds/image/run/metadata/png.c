/* SPDX-License-Identifier: Apache-2.0 */
/* png.c - see the header.
 *
 * A file is a signature and a row of chunks: length, name, bytes, check sum. A small fourth letter of the name says
 * that a chunk may be copied into a file with other pixels. */
#include "kinds/image/run/metadata/png.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "kinds/image/run/metadata/previews.h"

#define SIGNATURE 8
#define CHUNK_HEAD 8
#define CHUNK_SUM 4
#define SMALL 0x20 /* this bit tells a small letter */
#define METRES_PER_INCH 0.0254

#define PROFILE_HEAD "icc\0" /* its name; the NUL that ends this string stands for deflate */

#define XMP_HEAD "XML:com.adobe.xmp\0\0\0\0" /* its name, not compressed, in no language, without a translation */
#define XMP_HEAD_LEN 22

static size_t get(const unsigned char *at)
{
    return (size_t)at[0] << 24 | (size_t)at[1] << 16 | (size_t)at[2] << 8 | at[3];
}

bool png_next(const unsigned char *file, size_t len, struct png_chunk *c)
{
    size_t at = c->end;

    if (at > len || len - at < CHUNK_HEAD + CHUNK_SUM || get(file + at) > len - at - CHUNK_HEAD - CHUNK_SUM)
        return false;
    c->at = at;
    c->bytes = file + at + CHUNK_HEAD;
    c->len = get(file + at);
    c->end = at + CHUNK_HEAD + c->len + CHUNK_SUM;
    return true;
}

bool png_is(const struct png_chunk *c, const char *name) { return memcmp(c->bytes - 4, name, 4) == 0; }

static bool begins(const struct png_chunk *c, const char *text, size_t len)
{
    return c->len >= len && memcmp(c->bytes, text, len) == 0;
}

/* ---- reading ------------------------------------------------------------- */

/* What tells colours, beside a profile. */
static bool is_colour(const struct png_chunk *c)
{
    return png_is(c, "gAMA") || png_is(c, "cHRM") || png_is(c, "sRGB") || png_is(c, "cICP");
}

static void read_resolution(struct notes *notes, const struct png_chunk *c)
{
    double unit;

    if (c->len != 9 || !get(c->bytes) || !get(c->bytes + 4))
        return;
    unit = c->bytes[8] == 1 ? METRES_PER_INCH : 1;
    notes->resolution =
        (struct resolution){unit * (double)get(c->bytes), unit * (double)get(c->bytes + 4), c->bytes[8] == 1};
}

/* packed: a stream of zlib. A profile begins with its length. */
static void unpack_profile(struct buf *profile, const unsigned char *packed, size_t packed_len)
{
    unsigned char head[4] = {0};
    uLongf        len = sizeof head;
    int           rc = uncompress(head, &len, packed, packed_len);

    if (rc != Z_BUF_ERROR || get(head) <= sizeof head || get(head) > NOTES_PART_MAX)
        return;
    len = get(head) + 3; /* some writers fill it up to a multiple of 4 */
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

void png_read_notes(struct notes *notes, const unsigned char *file, size_t len)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c)) {
        if (png_is(&c, "eXIf"))
            notes_set_exif(notes, c.bytes, c.len);
        else if (png_is(&c, "iTXt") && begins(&c, XMP_HEAD, XMP_HEAD_LEN) && !notes->xmp.len)
            notes_add(&notes->xmp, c.bytes + XMP_HEAD_LEN, c.len - XMP_HEAD_LEN);
        else if (png_is(&c, "pHYs"))
            read_resolution(notes, &c);
        else if (is_colour(&c) || c.bytes[-1] & SMALL)
            notes_add(&notes->own, file + c.at, c.end - c.at);
    }
}

/* Texts that show the old image, beside those that previews.h finds. */
static bool is_old(const struct png_chunk *c)
{
    static const char *const names[] = {
        "Raw profile type ",      /* ImageMagick's way for EXIF and its like, compressed */
        "XML:com.adobe.xmp",      /* the same for XMP: read_notes takes the one that is not compressed */
        "mxfile", "mxGraphModel", /* the drawing itself, of draw.io */
        "application/vnd.excalidraw+json"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (begins(c, names[i], strlen(names[i])))
            return true;
    return pictures_within(c->bytes, c->len);
}

void png_renew_own(struct buf *own, const struct notes_view *view)
{
    struct png_chunk c = {.end = 0};
    size_t           kept = 0;

    while (png_next((unsigned char *)own->data, own->len, &c)) {
        if (is_colour(&c) ? view->is_recoloured : is_old(&c))
            continue;
        memmove(own->data + kept, own->data + c.at, c.end - c.at);
        kept += c.end - c.at;
    }
    own->len = kept;
}

/* ---- writing ------------------------------------------------------------- */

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

void png_write_notes(struct buf *out, const struct notes *notes)
{
    add_profile(out, &notes->profile);
    buf_append(out, notes->own.data, notes->own.len);
    add_chunk(out, "eXIf", "", 0, &notes->exif);
    add_chunk(out, "iTXt", XMP_HEAD, XMP_HEAD_LEN, &notes->xmp);
}

static void add_resolution(struct buf *out, const struct notes_view *view)
{
    struct buf    bytes = {0};
    unsigned      density[2];
    unsigned char is_metric = notes_density(view, METRES_PER_INCH, INT32_MAX, density);

    if (!is_metric && density[0] == density[1])
        return;
    put(&bytes, density[0]);
    put(&bytes, density[1]);
    buf_append(&bytes, &is_metric, 1);
    add_chunk(out, "pHYs", "", 0, &bytes);
    buf_free(&bytes);
}

/* libvips 8.16 adds an eXIf of its own, which hides ours, and writes the horizontal resolution for both directions. */
size_t png_rewrite_head(struct buf *out, const unsigned char *file, size_t len, const struct buf *notes,
                        const struct notes_view *view)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c)) {
        if (png_is(&c, "IDAT"))
            return c.at;
        if (png_is(&c, "IHDR")) {
            buf_append(out, file, c.end);
            buf_append(out, notes->data, notes->len);
            add_resolution(out, view);
        } else if (!png_is(&c, "eXIf") && !png_is(&c, "pHYs")) {
            buf_append(out, file + c.at, c.end - c.at);
        }
    }
    return 0;
}
