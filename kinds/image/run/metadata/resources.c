/* SPDX-License-Identifier: Apache-2.0 */
/* resources.c - filters Photoshop resource blocks. A block is "8BIM", a number, a name with a length byte, the data's
 * length, and the data. Name and data are each padded to an even length. */
#include "kinds/image/run/metadata/resources.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#include "kinds/image/run/metadata/previews.h"

#define NUMBER 4
#define NAME 6

enum { IPTC = 1028, OLD_THUMBNAIL = 1033, THUMBNAIL = 1036, EXIF = 1058, EXIF_MORE, XMP };

struct block {
    size_t   at, end; /* the whole block */
    unsigned number;
};

static uint64_t get(const unsigned char *bytes, int count)
{
    uint64_t value = 0;

    while (count--)
        value = value << 8 | *bytes++;
    return value;
}

/* Advances to the block after b->end. Returns false after the last block or at malformed data. */
static bool next_block(const struct buf *resources, struct block *b)
{
    const unsigned char *bytes = (const unsigned char *)resources->data + b->end;
    size_t               left = resources->len - b->end, head, len;

    if (left < NAME + 2 || (head = NAME + ((bytes[NAME] + 2u) & ~1u) + 4) > left)
        return false;
    len = get(bytes + head - 4, 4);
    if (len > left - head)
        return false;
    b->at = b->end;
    b->number = (unsigned)get(bytes + NUMBER, 2);
    b->end += head + len + (len & 1 && len < left - head);
    return true;
}

/* Copies of EXIF and XMP also describe the old image, and no program reads them in JPEG or TIFF files. */
static bool shows_old_image(const struct buf *resources, const struct block *b)
{
    return b->number == OLD_THUMBNAIL || b->number == THUMBNAIL || (b->number >= EXIF && b->number <= XMP) ||
           previews_within(resources->data + b->at, b->end - b->at);
}

void resources_update(struct buf *resources)
{
    struct block b = {.end = 0};
    size_t       kept = 0;

    while (next_block(resources, &b)) {
        if (shows_old_image(resources, &b))
            continue;
        memmove(resources->data + kept, resources->data + b.at, b.end - b.at);
        kept += b.end - b.at;
    }
    if (b.end > kept) {
        memmove(resources->data + kept, resources->data + b.end, resources->len - b.end);
        resources->len -= b.end - kept;
    }
    previews_wipe(resources, kept); /* the remainder that is not a block */
}

void resources_add_iptc(struct buf *resources, const struct buf *iptc)
{
    unsigned char head[12] = {'8', 'B', 'I', 'M', IPTC >> 8, IPTC & 255};
    struct block  b = {.end = 0};

    while (next_block(resources, &b))
        if (b.number == IPTC)
            return;
    if (!iptc->len)
        return;
    for (int i = 0; i < 4; i++)
        head[8 + i] = (unsigned char)(iptc->len >> (24 - 8 * i));
    buf_append(resources, head, sizeof head);
    buf_append(resources, iptc->data, iptc->len);
    if (iptc->len & 1)
        buf_append(resources, "", 1);
}
