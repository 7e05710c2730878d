/* SPDX-License-Identifier: Apache-2.0 */
/* png.c - see the header.
 *
 * A file is a signature and a row of chunks: length, name, bytes, check sum. A small fourth letter of the name says
 * that a chunk may be copied into a file with other pixels. */
#include "kinds/image/run/notes/png.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

#include "kinds/image/run/notes/pictures.h"

#define SIGNATURE 8
#define CHUNK_HEAD 8
#define CHUNK_SUM 4
#define SMALL 0x20 /* this bit tells a small letter */
#define METRES_PER_INCH 0.0254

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

void png_read_notes(struct notes *notes, const unsigned char *file, size_t len)
{
    struct png_chunk c = {.end = SIGNATURE};

    while (png_next(file, len, &c)) {
        if (png_is(&c, "eXIf"))
            notes_set_exif(notes, c.bytes, c.len);
        else if (png_is(&c, "iTXt") && begins(&c, XMP_HEAD, XMP_HEAD_LEN) && !notes->xmp.len)
            notes_add(&notes->xmp, c.bytes + XMP_HEAD_LEN, c.len - XMP_HEAD_LEN);
        else if (is_colour(&c) || (c.bytes[-1] & SMALL && !png_is(&c, "pHYs"))) /* which libvips writes */
            notes_add(&notes->own, file + c.at, c.end - c.at);
    }
}

/* Texts that show the old image, beside those that pictures.h finds. */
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

static uint32_t sum(const char *bytes, size_t len)
{
    uint32_t value = UINT32_MAX;

    while (len--) {
        value ^= (unsigned char)*bytes++;
        for (int bit = 0; bit < 8; bit++)
            value = value >> 1 ^ (value & 1 ? 0xedb88320 : 0);
    }
    return ~value;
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
    put(out, sum(out->data + start, out->len - start));
}

void png_write_notes(struct buf *out, const struct notes *notes)
{
    buf_append(out, notes->own.data, notes->own.len);
    add_chunk(out, "eXIf", "", 0, &notes->exif);
    add_chunk(out, "iTXt", XMP_HEAD, XMP_HEAD_LEN, &notes->xmp);
}

static void add_resolution(struct buf *out, const struct notes_view *view)
{
    struct buf bytes = {0};

    put(&bytes, (size_t)fmin(rint(view->x_dpi / METRES_PER_INCH), INT32_MAX));
    put(&bytes, (size_t)fmin(rint(view->y_dpi / METRES_PER_INCH), INT32_MAX));
    buf_append(&bytes, "\1", 1); /* the unit: metres */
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
        } else if (png_is(&c, "pHYs")) {
            add_resolution(out, view);
        } else if (!png_is(&c, "eXIf")) {
            buf_append(out, file + c.at, c.end - c.at);
        }
    }
    return 0;
}
