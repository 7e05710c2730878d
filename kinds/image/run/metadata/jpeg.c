/* SPDX-License-Identifier: Apache-2.0 */
/* jpeg.c - reads and writes JPEG segments. Up to the scan, a file is a sequence of segments: FF, a code, a two-byte
 * length that includes itself, and the content. */
#include "kinds/image/run/metadata/jpeg.h"

#include <stdint.h>
#include <string.h>

#include "kinds/image/run/metadata/previews.h"

enum {
    CODE_START = 0xd8,
    CODE_END = 0xd9,
    CODE_SCAN = 0xda,
    CODE_APP0 = 0xe0,
    CODE_APP1 = 0xe1,
    CODE_APP2 = 0xe2,
    CODE_APP11 = 0xeb,
    CODE_APP13 = 0xed,
    CODE_APP14 = 0xee,
    CODE_APP15 = 0xef,
    CODE_COMMENT = 0xfe
};

#define SEGMENT_MAX 65533 /* bytes of a segment's content */
#define UNKNOWN_MAX 32768 /* a longer unknown segment is assumed to be an image that continues in the next one */
#define PROFILE_HEAD 14   /* the signature, the part's number and the number of parts */

struct segment {
    size_t at, end; /* from the FF to the end, exclusive */
    int    code;
};

/* Advances to the segment after s->end. Returns false at the scan or at anything unexpected. */
static bool next_segment(const unsigned char *file, size_t len, struct segment *s)
{
    size_t at = s->end;

    while (at + 1 < len && file[at] == 0xff && file[at + 1] == 0xff) /* padding */
        at++;
    if (at + 4 > len || file[at] != 0xff || file[at + 1] < 0xc0 || file[at + 1] == CODE_SCAN)
        return false;
    s->at = at;
    s->code = file[at + 1];
    s->end = at + 2 + ((size_t)file[at + 2] << 8 | file[at + 3]);
    return s->end >= at + 4 && s->end <= len;
}

size_t jpeg_length(const unsigned char *bytes, size_t len)
{
    struct segment s = {.end = JPEG_START};

    if (len < 4 || bytes[0] != 0xff || bytes[1] != CODE_START || !next_segment(bytes, len, &s) || s.end == len ||
        bytes[s.end] != 0xff)
        return 0;
    while (next_segment(bytes, len, &s))
        ;
    for (size_t at = s.end; at + 2 <= len; at++) /* in a scan, an FF that is not a marker is followed by 0 */
        if (bytes[at] == 0xff && bytes[at + 1] == CODE_END)
            return at + 2;
    return len;
}

/* ---- types of segments ---- */

enum content {
    NATIVE,    /* copied unchanged into a JPEG */
    OF_PIXELS, /* shows or signs the pixels, so copied only if they are unchanged */
    OBSOLETE,  /* the encoder rewrites it, or it points to further images, which are dropped */
    DENSITY,
    EXIF,
    XMP,
    RESOURCES,
    PROFILE
};

#define SIGNATURE(text) text, sizeof(text) - 1

static const struct signature {
    const char  *text;
    size_t       len;
    int          code;
    enum content content;
} signatures[] = {
    {SIGNATURE("JFIF\0"), CODE_APP0, DENSITY},
    {SIGNATURE(""), CODE_APP0, OF_PIXELS}, /* JFXX thumbnails, and camera formats older than EXIF */
    {SIGNATURE("Exif\0\0"), CODE_APP1, EXIF},
    {SIGNATURE("http://ns.adobe.com/xap/1.0/\0"), CODE_APP1, XMP},
    {SIGNATURE("http://ns.adobe.com/xmp/extension/\0"), CODE_APP1, OF_PIXELS}, /* may hold the unedited image */
    {SIGNATURE("FLIR\0"), CODE_APP1, OF_PIXELS},                               /* thermal image */
    {SIGNATURE("ICC_PROFILE\0"), CODE_APP2, PROFILE},
    {SIGNATURE("MPF\0"), CODE_APP2, OBSOLETE},
    {SIGNATURE("FPXR\0"), CODE_APP2, OF_PIXELS},
    {SIGNATURE(""), CODE_APP11, OF_PIXELS}, /* a second layer of the image, or a signature */
    {SIGNATURE("Photoshop 3.0\0"), CODE_APP13, RESOURCES},
    {SIGNATURE("Adobe"), CODE_APP14, OBSOLETE},
};

static const struct signature *find_signature(const unsigned char *file, const struct segment *s)
{
    for (size_t i = 0; i < sizeof signatures / sizeof *signatures; i++)
        if (s->code == signatures[i].code && s->end - s->at >= 4 + signatures[i].len &&
            memcmp(file + s->at + 4, signatures[i].text, signatures[i].len) == 0)
            return &signatures[i];
    return NULL;
}

static bool is_metadata(const struct segment *s)
{
    return s->code == CODE_COMMENT || (s->code >= CODE_APP0 && s->code <= CODE_APP15);
}

/* ---- reading ---- */

static void read_density(struct metadata *meta, const unsigned char *content, size_t len)
{
    double unit;
    int    x, y;

    if (len < 12)
        return;
    unit = content[7] == 1 ? 1 : content[7] == 2 ? 2.54 : 0;
    x = content[8] << 8 | content[9];
    y = content[10] << 8 | content[11];
    if (x && y && unit)
        meta->resolution = (struct resolution){unit * x, unit * y, true};
    else if (x && y && x != y) /* in JFIF, 1:1 means unknown */
        meta->resolution = (struct resolution){x, y, false};
}

static void read_segment(struct metadata *meta, const unsigned char *file, const struct segment *s)
{
    const struct signature *sig = find_signature(file, s);
    enum content            content = sig ? sig->content : NATIVE;
    size_t                  head = 4 + (sig ? sig->len : 0);
    const unsigned char    *bytes = file + s->at + head;
    size_t                  len = s->end - s->at - head;

    switch (content) {
    case NATIVE:
    case OF_PIXELS:
        metadata_add(&meta->native, file + s->at, s->end - s->at);
        break;
    case OBSOLETE:
        break;
    case DENSITY:
        read_density(meta, file + s->at + 4, s->end - s->at - 4);
        break;
    case EXIF:
        metadata_set_exif(meta, bytes, len);
        break;
    case XMP:
        if (!meta->xmp.len)
            metadata_add(&meta->xmp, bytes, len);
        break;
    case RESOURCES: /* may be split over several segments */
        metadata_add(&meta->resources, bytes, len);
        break;
    case PROFILE:
        if (len > 2) /* the parts are in order */
            metadata_add(&meta->profile, bytes + 2, len - 2);
        break;
    }
}

void jpeg_read_metadata(struct metadata *meta, const unsigned char *file, size_t len)
{
    struct segment s = {.end = JPEG_START};

    while (next_segment(file, len, &s))
        if (is_metadata(&s))
            read_segment(meta, file, &s);
}

void jpeg_filter_native(struct buf *native)
{
    unsigned char *file = (unsigned char *)native->data;
    struct segment s = {.end = 0};
    size_t         kept = 0;
    bool           continues = false;

    while (next_segment(file, native->len, &s)) {
        const struct signature *sig = find_signature(file, &s);
        bool                    is_rest = continues && s.code != CODE_COMMENT;

        continues = s.code != CODE_COMMENT && s.end - s.at > UNKNOWN_MAX;
        if (is_rest || continues || (sig && sig->content == OF_PIXELS) ||
            previews_within(file + s.at + 4, s.end - s.at - 4))
            continue;
        memmove(file + kept, file + s.at, s.end - s.at);
        kept += s.end - s.at;
    }
    native->len = kept;
}

/* ---- writing ---- */

size_t jpeg_skip_head(const unsigned char *file, size_t len)
{
    struct segment s = {.end = JPEG_START};
    size_t         end = JPEG_START;

    while (next_segment(file, len, &s) && s.code == CODE_APP0)
        end = s.end;
    return end < len ? end : len;
}

static void add_segment(struct buf *out, int code, const char *sig, size_t sig_len, const void *bytes, size_t len)
{
    size_t        total = 2 + sig_len + len;
    unsigned char head[4] = {0xff, (unsigned char)code, (unsigned char)(total >> 8), (unsigned char)total};

    if (!len || sig_len + len > SEGMENT_MAX)
        return;
    buf_append(out, head, sizeof head);
    buf_append(out, sig, sig_len);
    buf_append(out, bytes, len);
}

static void add_density(struct buf *out, const struct metadata_view *view)
{
    unsigned      density[2];
    unsigned char fields[9] = {1, 1}; /* version 1.1, the unit, the densities, and no thumbnail */

    fields[2] = metadata_density(view, 1, UINT16_MAX, density);
    for (int i = 0; i < 2; i++) {
        fields[3 + 2 * i] = (unsigned char)(density[i] >> 8);
        fields[4 + 2 * i] = (unsigned char)density[i];
    }
    add_segment(out, CODE_APP0, SIGNATURE("JFIF\0"), fields, sizeof fields);
}

static void add_split(struct buf *out, int code, const char *sig, size_t sig_len, const struct buf *b)
{
    size_t max = SEGMENT_MAX - sig_len;

    for (size_t at = 0; at < b->len; at += max)
        add_segment(out, code, sig, sig_len, b->data + at, b->len - at < max ? b->len - at : max);
}

static void add_profile(struct buf *out, const struct buf *profile)
{
    size_t max = SEGMENT_MAX - PROFILE_HEAD, parts = (profile->len + max - 1) / max;
    char   sig[PROFILE_HEAD] = "ICC_PROFILE";

    if (parts > 255)
        return;
    for (size_t i = 0; i < parts; i++) {
        sig[12] = (char)(i + 1);
        sig[13] = (char)parts;
        add_segment(out, CODE_APP2, sig, sizeof sig, profile->data + i * max,
                    i + 1 < parts ? max : profile->len - i * max);
    }
}

void jpeg_write_metadata(struct buf *out, const struct metadata *meta, const struct metadata_view *view, bool has_jfif)
{
    buf_append(out, "\xff\xd8", JPEG_START);
    if (has_jfif)
        add_density(out, view);
    add_segment(out, CODE_APP1, SIGNATURE("Exif\0\0"), meta->exif.data, meta->exif.len);
    add_segment(out, CODE_APP1, SIGNATURE("http://ns.adobe.com/xap/1.0/\0"), meta->xmp.data, meta->xmp.len);
    add_split(out, CODE_APP13, SIGNATURE("Photoshop 3.0\0"), &meta->resources);
    add_profile(out, &meta->profile);
    buf_append(out, meta->native.data, meta->native.len);
}
