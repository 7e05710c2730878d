/* SPDX-License-Identifier: Apache-2.0 */
/* tiff.c - parses and builds TIFF directories.
 *
 * The header holds the offset of the first directory. A directory is a count, 12-byte entries (id, type, count, and the
 * value or its offset) and the offset of the next directory. BigTIFF is the same with wider numbers. */
#include "kinds/image/run/metadata/tiff.h"

#include <stdlib.h>
#include <string.h>

#define HEAD 8
#define ENTRY 12

/* For each type: the size of a value, and of the numbers in it, which are the unit of byte swapping. */
static const struct {
    unsigned char value, number;
} types[] = {{0, 0}, {1, 1}, {1, 1}, {2, 2}, {4, 4}, {8, 4}, {1, 1}, {1, 1}, {2, 2}, {4, 4},
             {8, 4}, {4, 4}, {8, 8}, {4, 4}, {0, 0}, {0, 0}, {8, 8}, {8, 8}, {8, 8}};

#define CLASSIC_TYPES 14 /* the later types exist only in BigTIFF */

uint64_t tiff_get(const struct tiff *t, size_t at, int bytes)
{
    uint64_t value = 0;

    for (int i = 0; i < bytes; i++)
        value = value << 8 | t->bytes[at + (size_t)(t->is_big_endian ? i : bytes - 1 - i)];
    return value;
}

void tiff_put(unsigned char *to, bool is_big_endian, uint64_t value, int bytes)
{
    for (int i = 0; i < bytes; i++, value >>= 8)
        to[is_big_endian ? bytes - 1 - i : i] = (unsigned char)value;
}

/* ---- reading ---- */

bool tiff_open(struct tiff *t, const void *bytes, size_t len, uint64_t *first)
{
    uint64_t version;

    *t = (struct tiff){.bytes = bytes, .len = len};
    if (len < HEAD || (t->bytes[0] != 'M' && t->bytes[0] != 'I') || t->bytes[0] != t->bytes[1])
        return false;
    t->is_big_endian = t->bytes[0] == 'M';
    version = tiff_get(t, 2, 2);
    t->is_bigtiff = version == 43;
    if ((version != 42 && version != 43) || (t->is_bigtiff && len < (size_t)2 * HEAD))
        return false;
    *first = t->is_bigtiff ? tiff_get(t, HEAD, 8) : tiff_get(t, 4, 4);
    return true;
}

bool tiff_enter(const struct tiff *t, uint64_t offset, struct tiff_dir *dir)
{
    int width = t->is_bigtiff ? 8 : 2;

    if (!offset || offset > t->len || t->len - offset < (size_t)width)
        return false;
    dir->left = tiff_get(t, offset, width);
    dir->at = offset + (size_t)width;
    return dir->left <= UINT16_MAX; /* libtiff has this limit for BigTIFF too */
}

bool tiff_next(const struct tiff *t, struct tiff_dir *dir, struct tiff_tag *tag)
{
    size_t   entry = t->is_bigtiff ? 20 : ENTRY, width = t->is_bigtiff ? 8 : 4;
    uint64_t size, offset;

    if (!dir->left || t->len - dir->at < entry)
        return false;
    *tag = (struct tiff_tag){.id = (unsigned)tiff_get(t, dir->at, 2),
                             .type = (unsigned)tiff_get(t, dir->at + 2, 2),
                             .count = tiff_get(t, dir->at + 4, (int)width),
                             .entry = dir->at};
    dir->left--;
    dir->at += entry;
    size = tag->type < sizeof types / sizeof *types ? types[tag->type].value : 0;
    if (!size || tag->count > t->len / size)
        return true;
    size *= tag->count;
    offset = size <= width ? dir->at - width : tiff_get(t, dir->at - width, (int)width);
    if (offset <= t->len && size <= t->len - offset) {
        tag->at = offset;
        tag->len = size;
    }
    return true;
}

bool tiff_find(const struct tiff *t, uint64_t offset, unsigned id, struct tiff_tag *tag)
{
    struct tiff_dir dir;

    if (!tiff_enter(t, offset, &dir))
        return false;
    while (tiff_next(t, &dir, tag))
        if (tag->id == id)
            return true;
    return false;
}

uint64_t tiff_number(const struct tiff *t, const struct tiff_tag *tag, uint64_t index)
{
    size_t size = tag->len ? types[tag->type].value : 0;

    if (!size || size != types[tag->type].number || index >= tag->count)
        return 0;
    return tiff_get(t, tag->at + index * size, (int)size);
}

double tiff_ratio(const struct tiff *t, const struct tiff_tag *tag, uint64_t index)
{
    size_t at = tag->at + index * 8;

    if (tag->type != TIFF_RATIONAL || !tag->len || index >= tag->count || !tiff_get(t, at + 4, 4))
        return 0;
    return (double)tiff_get(t, at, 4) / (double)tiff_get(t, at + 4, 4);
}

/* ---- writing ---- */

static bool is_directory(unsigned id)
{
    return id == TIFF_TAG_EXIF || id == TIFF_TAG_GPS || id == TIFF_TAG_INTEROPERABILITY;
}

void tiff_add(struct tiff_list *list, const struct tiff *from, const struct tiff_tag *tag)
{
    if (!tag->len || (tag->type >= CLASSIC_TYPES && !is_directory(tag->id)) || list->count == TIFF_TAGS_MAX ||
        tag->len > TIFF_VALUES_MAX - list->len)
        return;
    for (int i = 0; i < list->count; i++)
        if (list->tags[i].tag.id == tag->id)
            return;
    list->tags[list->count++] = (struct tiff_source){from, *tag};
    list->len += tag->len;
}

void tiff_add_bytes(struct tiff_list *list, struct tiff *source, unsigned id, enum tiff_type type, const void *bytes,
                    size_t len)
{
    struct tiff_tag tag = {.id = id, .type = type, .count = len / types[type].value, .len = len};

    *source = (struct tiff){.bytes = bytes, .len = len};
    tiff_add(list, source, &tag);
}

static int compare(const void *a, const void *b)
{
    const struct tiff_source *x = a, *y = b;

    return x->tag.id < y->tag.id ? -1 : x->tag.id > y->tag.id;
}

/* Appends len zeros at an even file offset, as TIFF requires. Returns their position in `out`. */
static size_t append_zeros(struct buf *out, size_t start, size_t len)
{
    size_t padding = (start + out->len) & 1;

    memset(buf_reserve(out, padding + len), 0, padding + len);
    out->len += padding + len;
    return out->len - len;
}

static void copy_value(unsigned char *to, bool is_big_endian, const struct tiff_source *source)
{
    const struct tiff_tag *tag = &source->tag;
    size_t                 size = types[tag->type].number;

    if (size == 1 || source->from->is_big_endian == is_big_endian)
        memcpy(to, source->from->bytes + tag->at, tag->len);
    else
        for (size_t at = 0; at < tag->len; at += size)
            tiff_put(to + at, is_big_endian, tiff_get(source->from, tag->at + at, (int)size), (int)size);
}

static uint32_t write_subdirectory(struct buf *out, size_t start, bool is_big_endian, const struct tiff_source *source,
                                   int depth);

static uint32_t write_dir(struct buf *out, size_t start, bool is_big_endian, struct tiff_list *list, int depth)
{
    size_t at, entry;

    qsort(list->tags, (size_t)list->count, sizeof *list->tags, compare);
    at = append_zeros(out, start, 2 + (size_t)list->count * ENTRY + 4);
    tiff_put((unsigned char *)out->data + at, is_big_endian, (uint64_t)list->count, 2);
    entry = at + 2;
    for (int i = 0; i < list->count; i++, entry += ENTRY) {
        const struct tiff_source *source = &list->tags[i];
        bool                      is_subdirectory = is_directory(source->tag.id);
        size_t                    value = entry + 8;

        if (is_subdirectory || source->tag.len > 4) {
            uint32_t offset = is_subdirectory ? write_subdirectory(out, start, is_big_endian, source, depth)
                                              : (uint32_t)(start + (value = append_zeros(out, start, source->tag.len)));

            tiff_put((unsigned char *)out->data + entry + 8, is_big_endian, offset, 4);
        }
        if (!is_subdirectory)
            copy_value((unsigned char *)out->data + value, is_big_endian, source);
        tiff_put((unsigned char *)out->data + entry, is_big_endian, source->tag.id, 2);
        tiff_put((unsigned char *)out->data + entry + 2, is_big_endian, is_subdirectory ? TIFF_LONG : source->tag.type,
                 2);
        tiff_put((unsigned char *)out->data + entry + 4, is_big_endian, is_subdirectory ? 1 : source->tag.count, 4);
    }
    return (uint32_t)(start + at);
}

static uint32_t write_subdirectory(struct buf *out, size_t start, bool is_big_endian, const struct tiff_source *source,
                                   int depth)
{
    /* shared limit */
    struct tiff_list list = {.len = out->len < TIFF_VALUES_MAX ? out->len : TIFF_VALUES_MAX};
    struct tiff_dir  dir;
    struct tiff_tag  tag;

    if (tiff_enter(source->from, tiff_number(source->from, &source->tag, 0), &dir))
        while (tiff_next(source->from, &dir, &tag))
            if (!is_directory(tag.id) || depth == 0) /* a directory may point to itself */
                tiff_add(&list, source->from, &tag);
    return write_dir(out, start, is_big_endian, &list, depth + 1);
}

uint32_t tiff_write(struct buf *out, size_t start, bool is_big_endian, struct tiff_list *list)
{
    return write_dir(out, start, is_big_endian, list, 0);
}
