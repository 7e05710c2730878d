/* SPDX-License-Identifier: Apache-2.0 */
/* xmp.c - see the header. A property is name="value" or <name>value</name>, as its writer likes it. */
#include "kinds/image/run/metadata/xmp.h"

#include <string.h>

#include "kinds/image/run/metadata/previews.h"

#define DIGITS_MAX 10

/* The digits of the value that begins at this offset; 0 if it is anything else. */
static size_t count_digits(const struct buf *xmp, size_t at)
{
    size_t end = at;

    while (end < xmp->len && xmp->data[end] >= '0' && xmp->data[end] <= '9')
        end++;
    return end < xmp->len && end - at <= DIGITS_MAX && strchr("\"'<", xmp->data[end]) ? end - at : 0;
}

/* Copies the packet once, however often it has the property. */
static void set_number(struct buf *xmp, const char *name, int value)
{
    struct buf  out = {0};
    size_t      name_len = strlen(name), copied = 0, at = 0, old;
    const char *found;

    while (at < xmp->len && (found = memmem(xmp->data + at, xmp->len - at, name, name_len))) {
        at = (size_t)(found - xmp->data) + name_len;
        if (at + 2 < xmp->len && xmp->data[at] == '=') /* and a quotation mark */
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

static void blank_pictures(struct buf *xmp)
{
    size_t end;

    for (size_t at = 0; at < xmp->len; at = end + 1) {
        for (end = at; end < xmp->len && !strchr("<>\"'", xmp->data[end]);)
            end++;
        if (pictures_as_text(xmp->data + at, end - at))
            memset(xmp->data + at, ' ', end - at);
    }
}

/* Areas with the names of what they show, people for the most part. */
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

void xmp_renew(struct buf *xmp, const struct notes_view *view)
{
    set_number(xmp, "tiff:Orientation", 1);
    set_number(xmp, "tiff:ImageWidth", view->width);
    set_number(xmp, "tiff:ImageLength", view->height);
    set_number(xmp, "exif:PixelXDimension", view->width);
    set_number(xmp, "exif:PixelYDimension", view->height);
    if (view->is_changed)
        blank_pictures(xmp);
    if (view->is_moved)
        blank_regions(xmp);
}
