/* SPDX-License-Identifier: Apache-2.0 */
/* exif.c - edits EXIF in place, and converts between EXIF and the tags of a TIFF file. */
#include "kinds/image/run/metadata/exif.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "kinds/image/run/metadata/previews.h"
#include "kinds/image/run/metadata/tiff.h"

#define HEAD 8
#define ENTRY 12
#define RESOLUTION_TAGS 3
#define NO_UNIT 1
#define INCH 2
#define CENTIMETRE 3

enum {
    TAG_WIDTH = 256,
    TAG_HEIGHT = 257,
    TAG_STRIPS = 273,
    TAG_ORIENTATION = 274,
    TAG_STRIP_LENGTHS = 279,
    TAG_X_RESOLUTION = 282,
    TAG_Y_RESOLUTION = 283,
    TAG_RESOLUTION_UNIT = 296,
    TAG_JPEG = 513,
    TAG_JPEG_LENGTH = 514,
    TAG_XMP = 700,
    TAG_PIXEL_SCALE = 33550,
    TAG_IPTC = 33723,
    TAG_TIE_POINT = 33922,
    TAG_TRANSFORMATION = 34264,
    TAG_RESOURCES = 34377,
    TAG_SUBJECT_AREA = 37396,
    TAG_PIXEL_WIDTH = 40962,
    TAG_PIXEL_HEIGHT = 40963,
    TAG_SUBJECT_LOCATION = 41492
};

/* ---- reading ---- */

int exif_orientation(const struct buf *exif)
{
    struct tiff     t;
    struct tiff_tag tag;
    uint64_t        first, value = 0;

    if (tiff_open(&t, exif->data, exif->len, &first) && tiff_find(&t, first, TAG_ORIENTATION, &tag))
        value = tiff_number(&t, &tag, 0);
    return value >= 1 && value <= 8 ? (int)value : 1;
}

static double read_ratio(const struct tiff *t, uint64_t dir, unsigned id)
{
    struct tiff_tag tag;

    if (!tiff_find(t, dir, id, &tag))
        return 0;
    return tag.type == TIFF_RATIONAL ? tiff_ratio(t, &tag, 0)
           : tag.type <= TIFF_LONG   ? (double)tiff_number(t, &tag, 0) /* nonstandard, but libtiff accepts it */
                                     : 0;
}

static struct resolution read_resolution(const struct tiff *t, uint64_t dir)
{
    struct tiff_tag tag;
    uint64_t        unit = tiff_find(t, dir, TAG_RESOLUTION_UNIT, &tag) ? tiff_number(t, &tag, 0) : INCH;
    double          x = read_ratio(t, dir, TAG_X_RESOLUTION), y = read_ratio(t, dir, TAG_Y_RESOLUTION);
    double          factor = unit == CENTIMETRE ? 2.54 : 1;

    if (x <= 0 || y <= 0)
        return (struct resolution){0};
    return (struct resolution){factor * x, factor * y, unit == INCH || unit == CENTIMETRE};
}

struct resolution exif_resolution(const struct buf *exif)
{
    struct tiff t;
    uint64_t    first;

    return tiff_open(&t, exif->data, exif->len, &first) ? read_resolution(&t, first) : (struct resolution){0};
}

/* ---- updating ---- */

static void set_number(const struct tiff *t, unsigned char *bytes, const struct tiff_tag *tag, uint64_t value)
{
    if (tag->len && tag->count == 1 && (tag->type == TIFF_SHORT || tag->type == TIFF_LONG))
        tiff_put(bytes + tag->at, t->is_big_endian, value, tag->type == TIFF_SHORT ? 2 : 4);
}

/* Keeps as many decimals as fit: a microscope image has millions of pixels per inch, a map less than one. */
static void put_ratio(unsigned char to[8], bool is_big_endian, double value)
{
    double scale = 1;

    while (scale < 1e9 && value * scale != floor(value * scale) && value * scale * 10 <= UINT32_MAX)
        scale *= 10;
    tiff_put(to, is_big_endian, (uint64_t)fmin(round(value * scale), UINT32_MAX), 4);
    tiff_put(to + 4, is_big_endian, (uint64_t)scale, 4);
}

static void set_ratio(const struct tiff *t, unsigned char *bytes, const struct tiff_tag *tag, double value)
{
    if (tag->type == TIFF_RATIONAL && tag->len)
        put_ratio(bytes + tag->at, t->is_big_endian, value);
}

static bool is_same(double a, double b) { return fabs(a - b) <= 0.001 * b; }

static void update_directory(const struct tiff *t, unsigned char *bytes, uint64_t offset,
                             const struct metadata_view *view)
{
    struct resolution stored = read_resolution(t, offset), r = {view->x_dpi, view->y_dpi, !view->is_unitless};
    bool is_current = !r.x || (is_same(stored.x, r.x) && is_same(stored.y, r.y) && stored.has_unit == r.has_unit);
    struct tiff_dir dir;
    struct tiff_tag tag;

    if (!tiff_enter(t, offset, &dir))
        return;
    while (tiff_next(t, &dir, &tag)) {
        if (tag.id == TAG_ORIENTATION)
            set_number(t, bytes, &tag, 1);
        else if (tag.id == TAG_WIDTH || tag.id == TAG_PIXEL_WIDTH)
            set_number(t, bytes, &tag, (uint64_t)view->width);
        else if (tag.id == TAG_HEIGHT || tag.id == TAG_PIXEL_HEIGHT)
            set_number(t, bytes, &tag, (uint64_t)view->height);
        else if (tag.id == TAG_X_RESOLUTION && !is_current)
            set_ratio(t, bytes, &tag, r.x);
        else if (tag.id == TAG_Y_RESOLUTION && !is_current)
            set_ratio(t, bytes, &tag, r.y);
        else if (tag.id == TAG_RESOLUTION_UNIT && !is_current)
            set_number(t, bytes, &tag, r.has_unit ? INCH : NO_UNIT);
    }
}

/* Removes an entry. Later entries and the offset of the next directory move up. */
static void remove_tag(const struct tiff *t, unsigned char *bytes, uint64_t offset, unsigned id)
{
    struct tiff_dir dir;
    struct tiff_tag tag;
    size_t          end;
    uint64_t        count;

    if (!tiff_enter(t, offset, &dir) || !tiff_find(t, offset, id, &tag))
        return;
    count = dir.left;
    end = dir.at + count * 12 + 4;
    if (count > UINT16_MAX || end > t->len)
        return;
    memset(bytes + tag.at, 0, tag.len);
    memmove(bytes + tag.entry, bytes + tag.entry + 12, end - tag.entry - 12);
    tiff_put(bytes + offset, t->is_big_endian, count - 1, 2);
}

/* ---- the thumbnail ---- */

/* Zeroes a range, and truncates the EXIF if the range is at its end. */
static void wipe(struct buf *exif, size_t at, size_t len)
{
    if (at < HEAD || at > exif->len || len > exif->len - at)
        return;
    memset(exif->data + at, 0, len);
    if (at + len == exif->len)
        exif->len = at;
}

static void wipe_parts(struct buf *exif, const struct tiff *t, uint64_t offset, unsigned offsets, unsigned lengths)
{
    struct tiff_tag place, length;
    uint64_t        left = exif->len; /* bounds the work: a real thumbnail has no overlapping parts */

    if (!tiff_find(t, offset, offsets, &place) || !tiff_find(t, offset, lengths, &length))
        return;
    for (uint64_t i = 0; i < place.count && i < length.count && place.len && length.len; i++) {
        uint64_t len = tiff_number(t, &length, i);

        if (len > left)
            return;
        left -= len;
        wipe(exif, tiff_number(t, &place, i), len);
    }
}

/* The second directory describes the thumbnail. */
static void remove_thumbnail(struct buf *exif, const struct tiff *t, uint64_t first)
{
    struct tiff_dir dir;
    struct tiff_tag tag;
    uint64_t        second;
    size_t          link;

    if (!tiff_enter(t, first, &dir))
        return;
    while (tiff_next(t, &dir, &tag))
        ;
    if (dir.left || t->len - dir.at < 4 || !(second = tiff_get(t, dir.at, 4)))
        return;
    link = dir.at;
    wipe_parts(exif, t, second, TAG_JPEG, TAG_JPEG_LENGTH);
    wipe_parts(exif, t, second, TAG_STRIPS, TAG_STRIP_LENGTHS);
    if (tiff_enter(t, second, &dir) && dir.left * 12 + 4 <= t->len - dir.at)
        wipe(exif, second, 2 + dir.left * 12 + 4);
    if (link + 4 <= exif->len)
        memset(exif->data + link, 0, 4);
}

bool exif_is_georeferenced(const unsigned char *file, size_t len)
{
    struct tiff     t;
    struct tiff_tag tag;
    uint64_t        first;

    return tiff_open(&t, file, len, &first) &&
           (tiff_find(&t, first, TAG_TIE_POINT, &tag) || tiff_find(&t, first, TAG_TRANSFORMATION, &tag));
}

void exif_update(struct buf *exif, const struct metadata_view *view)
{
    unsigned char  *bytes = (unsigned char *)exif->data;
    struct tiff     t;
    struct tiff_tag tag;
    uint64_t        first, inner = 0;

    if (!tiff_open(&t, bytes, exif->len, &first) || t.is_bigtiff) {
        exif->len = 0; /* not EXIF */
        return;
    }
    if (tiff_find(&t, first, TIFF_TAG_EXIF, &tag))
        inner = tiff_number(&t, &tag, 0);
    update_directory(&t, bytes, first, view);
    update_directory(&t, bytes, inner, view);
    if (view->is_moved || view->is_scaled) { /* GeoTIFF: better no position than a wrong one */
        remove_tag(&t, bytes, first, TAG_PIXEL_SCALE);
        remove_tag(&t, bytes, first, TAG_TIE_POINT);
        remove_tag(&t, bytes, first, TAG_TRANSFORMATION);
    }
    if (!view->is_changed)
        return;
    remove_tag(&t, bytes, inner, TAG_SUBJECT_AREA);
    remove_tag(&t, bytes, inner, TAG_SUBJECT_LOCATION);
    remove_thumbnail(exif, &t, first);
    previews_wipe(exif, HEAD); /* maker notes hide previews at vendor-specific offsets */
}

/* ---- from and to TIFF files ---- */

/* Inclusive ranges of the tags that describe the storage or appearance of pixels. */
static const struct {
    unsigned from, to;
} pixel_tags[] = {{254, 259},     {262, 266},     {273, 273},     {277, 281},     {284, 284},     {288, 292},
                  {300, 301},     {317, 347},     {400, 404},     {433, 435},     {512, 532},     {559, 559},
                  {32781, 32781}, {32995, 32998}, {34675, 34675}, {34732, 34732}, {37724, 37724}, {50674, 50677}};

/* Tags that have their own field in struct metadata. */
static const unsigned separate_tags[] = {TAG_XMP, TAG_IPTC, TAG_RESOURCES};

static bool is_pixel_tag(unsigned id)
{
    for (size_t i = 0; i < sizeof pixel_tags / sizeof *pixel_tags; i++)
        if (id >= pixel_tags[i].from && id <= pixel_tags[i].to)
            return true;
    return false;
}

static bool contains(unsigned id, const unsigned *ids, size_t count)
{
    while (count && ids[count - 1] != id)
        count--;
    return count;
}

void exif_read_tiff(struct metadata *meta, const unsigned char *file, size_t len)
{
    struct buf      *parts[] = {&meta->xmp, &meta->iptc, &meta->resources}; /* in the order of separate_tags */
    struct tiff_list list = {.count = 0};
    struct tiff      t;
    struct tiff_dir  dir;
    struct tiff_tag  tag;
    uint64_t         first;
    uint32_t         offset;

    if (!tiff_open(&t, file, len, &first) || !tiff_enter(&t, first, &dir))
        return;
    while (tiff_next(&t, &dir, &tag)) {
        for (size_t i = 0; i < sizeof separate_tags / sizeof *separate_tags; i++)
            if (tag.id == separate_tags[i])
                metadata_add(parts[i], file + tag.at, tag.len);
        if (!is_pixel_tag(tag.id) && !contains(tag.id, separate_tags, sizeof separate_tags / sizeof *separate_tags))
            tiff_add(&list, &t, &tag);
    }
    if (!list.count)
        return;
    buf_append(&meta->exif, t.is_big_endian ? "MM\0*\0\0\0" : "II*\0\0\0\0", HEAD);
    offset = tiff_write(&meta->exif, 0, t.is_big_endian, &list);
    tiff_put((unsigned char *)meta->exif.data + 4, t.is_big_endian, offset, 4);
}

static bool is_resolution_tag(unsigned id)
{
    return id == TAG_X_RESOLUTION || id == TAG_Y_RESOLUTION || id == TAG_RESOLUTION_UNIT;
}

/* Appends a directory with the three resolution tags, as tiff_write does. */
static uint32_t write_resolution(struct buf *out, size_t start, bool is_big_endian, const struct metadata_view *view)
{
    struct tiff_list list = {.count = 0};
    struct tiff      sources[RESOLUTION_TAGS];
    unsigned char    x[8], y[8], unit[2] = {view->is_unitless ? NO_UNIT : INCH}; /* little-endian */

    put_ratio(x, false, view->x_dpi);
    put_ratio(y, false, view->y_dpi);
    tiff_add_bytes(&list, &sources[0], TAG_X_RESOLUTION, TIFF_RATIONAL, x, sizeof x);
    tiff_add_bytes(&list, &sources[1], TAG_Y_RESOLUTION, TIFF_RATIONAL, y, sizeof y);
    tiff_add_bytes(&list, &sources[2], TAG_RESOLUTION_UNIT, TIFF_SHORT, unit, sizeof unit);
    return tiff_write(out, start, is_big_endian, &list);
}

static int compare_big(const void *a, const void *b) { return memcmp(a, b, 2); }

static int compare_little(const void *a, const void *b)
{
    const unsigned char *x = a, *y = b;

    return (x[1] << 8 | x[0]) - (y[1] << 8 | y[0]);
}

/* Appends a new first directory that repeats the old one's entries, so that no value has to move. */
void exif_add_resolution(struct buf *exif, const struct metadata_view *view)
{
    struct buf      tail = {0}, entries = {0};
    struct tiff     t;
    struct tiff_dir dir;
    struct tiff_tag tag;
    uint64_t        first;
    unsigned char   count[2], next[4] = {0};

    if (!view->x_dpi || exif_resolution(exif).x)
        return;
    if (!exif->len)
        buf_append(exif, "II*\0\0\0\0", HEAD);
    if (!tiff_open(&t, exif->data, exif->len, &first))
        return;
    if (tiff_enter(&t, first, &dir)) {
        while (tiff_next(&t, &dir, &tag) && entries.len < (size_t)TIFF_TAGS_MAX * ENTRY)
            if (!is_resolution_tag(tag.id))
                buf_append(&entries, t.bytes + tag.entry, ENTRY);
        if (!dir.left && t.len - dir.at >= sizeof next)
            memcpy(next, t.bytes + dir.at, sizeof next);
    }
    first = write_resolution(&tail, exif->len, t.is_big_endian, view); /* only its values and entries are used */
    buf_append(&entries, tail.data + (first - exif->len) + sizeof count, (size_t)RESOLUTION_TAGS * ENTRY);
    qsort(entries.data, entries.len / ENTRY, ENTRY, t.is_big_endian ? compare_big : compare_little);
    buf_append(exif, tail.data, tail.len);
    tiff_put((unsigned char *)exif->data + 4, t.is_big_endian, exif->len, 4);
    tiff_put(count, t.is_big_endian, entries.len / ENTRY, sizeof count);
    buf_append(exif, count, sizeof count);
    buf_append(exif, entries.data, entries.len);
    buf_append(exif, next, sizeof next);
    buf_free(&tail);
    buf_free(&entries);
}

bool exif_write_tiff(struct buf *tail, unsigned char *file, size_t len, const struct metadata *meta)
{
    struct tiff_list list = {.count = 0};
    struct tiff      t, exif, parts[3];
    struct tiff_dir  dir;
    struct tiff_tag  tag;
    uint64_t         first, inner;

    if (!tiff_open(&t, file, len, &first) || t.is_bigtiff || !tiff_enter(&t, first, &dir))
        return false;
    while (tiff_next(&t, &dir, &tag))
        if (!is_resolution_tag(tag.id))
            tiff_add(&list, &t, &tag);
    tiff_add_bytes(&list, &parts[0], TAG_XMP, TIFF_BYTE, meta->xmp.data, meta->xmp.len);
    tiff_add_bytes(&list, &parts[1], TAG_IPTC, TIFF_UNDEFINED, meta->iptc.data, meta->iptc.len);
    tiff_add_bytes(&list, &parts[2], TAG_RESOURCES, TIFF_BYTE, meta->resources.data, meta->resources.len);
    if (tiff_open(&exif, meta->exif.data, meta->exif.len, &inner) && tiff_enter(&exif, inner, &dir))
        while (tiff_next(&exif, &dir, &tag))
            if (!is_pixel_tag(tag.id) && tag.id != TAG_ORIENTATION)
                tiff_add(&list, &exif, &tag);
    tiff_put(file + 4, t.is_big_endian, tiff_write(tail, len, t.is_big_endian, &list), 4);
    return true;
}
