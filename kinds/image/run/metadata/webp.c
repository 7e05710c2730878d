/* SPDX-License-Identifier: Apache-2.0 */
/* webp.c - see the header.
 *
 * A file is "RIFF", its length behind that, "WEBP", and chunks: name, length, bytes, filled up to an even length. With
 * notes it needs the chunk VP8X as the first one, which has a bit for each kind of them. */
#include "kinds/image/run/metadata/webp.h"

#include <stdint.h>
#include <string.h>

#define HEAD 12
#define CHUNK_HEAD 8
#define EXTENDED_LEN 18 /* of VP8X, whole */

enum { HAS_XMP = 4, HAS_EXIF = 8, HAS_ALPHA = 16, HAS_PROFILE = 32 };

static uint32_t get(const unsigned char *at)
{
    return (uint32_t)at[3] << 24 | (uint32_t)at[2] << 16 | (uint32_t)at[1] << 8 | at[0];
}

static void put(unsigned char *at, size_t value, int bytes)
{
    for (int i = 0; i < bytes; i++)
        at[i] = (unsigned char)(value >> 8 * i);
}

struct chunk {
    size_t at, end, len; /* of all of it, and of what it holds */
};

/* The chunk behind c->end, which begins as HEAD. */
static bool next_chunk(const unsigned char *file, size_t len, struct chunk *c)
{
    size_t left = len > c->end ? len - c->end : 0;

    if (left < CHUNK_HEAD || get(file + c->end + 4) > left - CHUNK_HEAD)
        return false;
    c->at = c->end;
    c->len = get(file + c->at + 4);
    c->end = c->at + CHUNK_HEAD + c->len + (c->len & 1 && c->len < left - CHUNK_HEAD);
    return true;
}

static bool is(const unsigned char *file, const struct chunk *c, const char *name)
{
    return memcmp(file + c->at, name, 4) == 0;
}

void webp_read_notes(struct notes *notes, const unsigned char *file, size_t len)
{
    struct chunk c = {.end = HEAD};

    while (next_chunk(file, len, &c)) {
        if (is(file, &c, "EXIF"))
            notes_set_exif(notes, file + c.at + CHUNK_HEAD, c.len);
        else if (is(file, &c, "XMP ") && !notes->xmp.len)
            notes_add(&notes->xmp, file + c.at + CHUNK_HEAD, c.len);
    }
}

static void add_chunk(struct buf *out, const char *name, const struct buf *bytes)
{
    unsigned char head[CHUNK_HEAD];

    if (!bytes->len)
        return;
    memcpy(head, name, 4);
    put(head + 4, bytes->len, 4);
    buf_append(out, head, sizeof head);
    buf_append(out, bytes->data, bytes->len);
    if (bytes->len & 1)
        buf_append(out, "", 1);
}

/* The pixels: one chunk, or two if there is transparency. flags: HAS_ALPHA or 0. */
static bool find_pixels(const unsigned char *file, size_t len, struct webp_pixels *out, unsigned *flags)
{
    struct chunk c = {.end = HEAD};

    *out = (struct webp_pixels){0};
    *flags = 0;
    while (next_chunk(file, len, &c)) {
        if (is(file, &c, "ALPH")) {
            out->at = c.at;
            *flags = HAS_ALPHA;
        } else if (is(file, &c, "VP8 ") || is(file, &c, "VP8L")) {
            if (!out->at)
                out->at = c.at;
            if (is(file, &c, "VP8L") && c.len > 4 && file[c.at + CHUNK_HEAD + 4] & 16) /* behind 8 + 14 + 14 bits */
                *flags = HAS_ALPHA;
            out->len = c.end - out->at;
            return true;
        }
    }
    return false;
}

bool webp_wrap(struct buf *head, struct buf *tail, const unsigned char *file, size_t len, const struct notes *notes,
               const struct notes_view *view, struct webp_pixels *pixels)
{
    unsigned char extended[HEAD + EXTENDED_LEN] = "RIFF....WEBPVP8X\x0a";
    unsigned      flags;

    if (!find_pixels(file, len, pixels, &flags))
        return false;
    flags |= (notes->profile.len ? HAS_PROFILE : 0) | (notes->exif.len ? HAS_EXIF : 0) | (notes->xmp.len ? HAS_XMP : 0);
    extended[HEAD + CHUNK_HEAD] = (unsigned char)flags;
    put(extended + HEAD + CHUNK_HEAD + 4, (size_t)view->width - 1, 3);
    put(extended + HEAD + CHUNK_HEAD + 7, (size_t)view->height - 1, 3);
    buf_append(head, extended, flags ? sizeof extended : HEAD);
    add_chunk(head, "ICCP", &notes->profile);
    add_chunk(tail, "EXIF", &notes->exif);
    add_chunk(tail, "XMP ", &notes->xmp);
    put((unsigned char *)head->data + 4, head->len + pixels->len + tail->len - CHUNK_HEAD, 4);
    return true;
}
