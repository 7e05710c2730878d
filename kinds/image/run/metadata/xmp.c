/* SPDX-License-Identifier: Apache-2.0 */
/* xmp.c - edits XMP without an XML parser. A property may be written as name="value" or as <name>value</name>. */
#include "kinds/image/run/metadata/xmp.h"

#include <string.h>

#include "kinds/image/run/metadata/previews.h"

#define DIGITS_MAX 10

/* Returns 0 if the value at this offset is not a number. */
static size_t count_digits(const struct buf *xmp, size_t at)
{
    size_t end = at;

    while (end < xmp->len && xmp->data[end] >= '0' && xmp->data[end] <= '9')
        end++;
    return end < xmp->len && end - at <= DIGITS_MAX && strchr("\"'<", xmp->data[end]) ? end - at : 0;
}

/* Sets every occurrence of the property, copying the packet only once. */
static void set_number(struct buf *xmp, const char *name, int value)
{
    struct buf  out = {0};
    size_t      name_len = strlen(name), copied = 0, at = 0, old;
    const char *found;

    while (at < xmp->len && (found = memmem(xmp->data + at, xmp->len - at, name, name_len))) {
        at = (size_t)(found - xmp->data) + name_len;
        if (at + 2 < xmp->len && xmp->data[at] == '=') /* a quotation mark follows */
            at++;
        old = count_digits(xmp, ++at);
        if (!old)
            continue;
        buf_append(&out, xmp->data + copied, at - copied);
        buf_printf(&out, "%d", value);
        copied = at += old;
    }
    if (!copied)
        return;
    buf_append(&out, xmp->data + copied, xmp->len - copied);
    buf_free(xmp);
    *xmp = out;
}

static void blank_previews(struct buf *xmp)
{
    size_t end;

    for (size_t at = 0; at < xmp->len; at = end + 1) {
        for (end = at; end < xmp->len && !strchr("<>\"'", xmp->data[end]);)
            end++;
        if (previews_in_text(xmp->data + at, end - at))
            memset(xmp->data + at, ' ', end - at);
    }
}

/* Regions label parts of the image, mostly with the names of people. */
static void blank_regions(struct buf *xmp)
{
    static const struct {
        const char *begin, *end;
    } elements[] = {{"<mwg-rs:Regions", "</mwg-rs:Regions>"},
                    {"<MP:RegionInfo", "</MP:RegionInfo>"},
                    {"<Iptc4xmpExt:ImageRegion", "</Iptc4xmpExt:ImageRegion>"}};

    for (size_t i = 0; i < sizeof elements / sizeof *elements; i++) {
        size_t begin_len = strlen(elements[i].begin), end_len = strlen(elements[i].end);
        char  *begin = xmp->data, *last = xmp->data + xmp->len, *end;

        while (begin && (begin = memmem(begin, (size_t)(last - begin), elements[i].begin, begin_len)) &&
               (end = memmem(begin, (size_t)(last - begin), elements[i].end, end_len)))
            memset(begin, ' ', (size_t)(end - begin) + end_len);
    }
}

void xmp_update(struct buf *xmp, const struct metadata_view *view)
{
    set_number(xmp, "tiff:Orientation", 1);
    set_number(xmp, "tiff:ImageWidth", view->width);
    set_number(xmp, "tiff:ImageLength", view->height);
    set_number(xmp, "exif:PixelXDimension", view->width);
    set_number(xmp, "exif:PixelYDimension", view->height);
    if (view->is_changed)
        blank_previews(xmp);
    if (view->is_moved)
        blank_regions(xmp);
}
