/* SPDX-License-Identifier: Apache-2.0 */
/* webp.c - reads and writes WebP chunks. A file is "RIFF", the remaining length, "WEBP", and chunks: name, length, and
 * data padded to an even length. A file with metadata must start with a VP8X chunk, which has a flag for each type. */
#include "kinds/image/run/metadata/webp.h"

#include <stdint.h>
#include <string.h>

#define HEAD 12
#define CHUNK_HEAD 8
#define EXTENDED_LEN 18 /* of the whole VP8X chunk */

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
    size_t at, end, len; /* at, end: the whole chunk; len: its data */
};

/* Advances to the chunk after c->end, which starts at HEAD. */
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

static bool has_name(const unsigned char *file, const struct chunk *c, const char *name)
{
    return memcmp(file + c->at, name, 4) == 0;
}

void webp_read_metadata(struct metadata *meta, const unsigned char *file, size_t len)
{
    struct chunk c = {.end = HEAD};

    while (next_chunk(file, len, &c)) {
        if (has_name(file, &c, "EXIF"))
            metadata_set_exif(meta, file + c.at + CHUNK_HEAD, c.len);
        else if (has_name(file, &c, "XMP ") && !meta->xmp.len)
            metadata_add(&meta->xmp, file + c.at + CHUNK_HEAD, c.len);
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

/* Finds the pixel chunks: one, or two with transparency. *flags: HAS_ALPHA or 0. */
static bool find_pixels(const unsigned char *file, size_t len, struct webp_pixels *out, unsigned *flags)
{
    struct chunk c = {.end = HEAD};

    *out = (struct webp_pixels){0};
    *flags = 0;
    while (next_chunk(file, len, &c)) {
        if (has_name(file, &c, "ALPH")) {
            out->at = c.at;
            *flags = HAS_ALPHA;
        } else if (has_name(file, &c, "VP8 ") || has_name(file, &c, "VP8L")) {
            if (!out->at)
                out->at = c.at;
            if (has_name(file, &c, "VP8L") && c.len > 4 &&
                file[c.at + CHUNK_HEAD + 4] & 16) /* after 8 + 14 + 14 bits */
                *flags = HAS_ALPHA;
            out->len = c.end - out->at;
            return true;
        }
    }
    return false;
}

bool webp_wrap(struct buf *head, struct buf *tail, const unsigned char *file, size_t len, const struct metadata *meta,
               const struct metadata_view *view, struct webp_pixels *pixels)
{
    unsigned char extended[HEAD + EXTENDED_LEN] = "RIFF....WEBPVP8X\x0a";
    unsigned      flags;

    if (!find_pixels(file, len, pixels, &flags))
        return false;
    flags |= (meta->profile.len ? HAS_PROFILE : 0) | (meta->exif.len ? HAS_EXIF : 0) | (meta->xmp.len ? HAS_XMP : 0);
    extended[HEAD + CHUNK_HEAD] = (unsigned char)flags;
    put(extended + HEAD + CHUNK_HEAD + 4, (size_t)view->width - 1, 3);
    put(extended + HEAD + CHUNK_HEAD + 7, (size_t)view->height - 1, 3);
    buf_append(head, extended, flags ? sizeof extended : HEAD);
    add_chunk(head, "ICCP", &meta->profile);
    add_chunk(tail, "EXIF", &meta->exif);
    add_chunk(tail, "XMP ", &meta->xmp);
    put((unsigned char *)head->data + 4, head->len + pixels->len + tail->len - CHUNK_HEAD, 4);
    return true;
}
