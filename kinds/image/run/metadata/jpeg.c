/* SPDX-License-Identifier: Apache-2.0 */
/* jpeg.c - see the header.
 *
 * A file is a row of segments, FF, a code, and two bytes of length (which count themselves), until the scan begins. */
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
#define NOTE_MAX 32768    /* of an unknown segment; a longer one is part of a picture that goes on in the next */
#define PROFILE_HEAD 14   /* its mark, the number of the part, and how many there are */

struct segment {
    size_t at, end; /* from its FF to its last byte, exclusive */
    int    code;
};

/* The next segment after s->end; false where the scan or anything unexpected begins. */
static bool next_segment(const unsigned char *file, size_t len, struct segment *s)
{
    size_t at = s->end;

    while (at + 1 < len && file[at] == 0xff && file[at + 1] == 0xff) /* filling */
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
    for (size_t at = s.end; at + 2 <= len; at++) /* within a scan, an FF that is no mark has a 0 after it */
        if (bytes[at] == 0xff && bytes[at + 1] == CODE_END)
            return at + 2;
    return len;
}

/* ---- what the segments hold ----------------------------------------------- */

enum content {
    OWN,      /* for other JPEG files as it is */
    OLD,      /* the same, until the pixels change: it shows or signs them */
    OBSOLETE, /* an encoder writes it anew, or it leads to images after the first, which are not kept */
    DENSITY,
    EXIF,
    XMP,
    RESOURCES,
    PROFILE
};

#define MARK(text) text, sizeof(text) - 1

static const struct mark {
    const char  *text;
    size_t       len;
    int          code;
    enum content content;
} marks[] = {
    {MARK("JFIF\0"), CODE_APP0, DENSITY},
    {MARK(""), CODE_APP0, OLD}, /* JFXX, a thumbnail, and what cameras had before EXIF */
    {MARK("Exif\0\0"), CODE_APP1, EXIF},
    {MARK("http://ns.adobe.com/xap/1.0/\0"), CODE_APP1, XMP},
    {MARK("http://ns.adobe.com/xmp/extension/\0"), CODE_APP1, OLD}, /* may hold the image before it was edited */
    {MARK("FLIR\0"), CODE_APP1, OLD},                               /* the image in degrees */
    {MARK("ICC_PROFILE\0"), CODE_APP2, PROFILE},
    {MARK("MPF\0"), CODE_APP2, OBSOLETE},
    {MARK("FPXR\0"), CODE_APP2, OLD},
    {MARK(""), CODE_APP11, OLD}, /* a second layer of the image, or a signature */
    {MARK("Photoshop 3.0\0"), CODE_APP13, RESOURCES},
    {MARK("Adobe"), CODE_APP14, OBSOLETE},
};

static const struct mark *find_mark(const unsigned char *file, const struct segment *s)
{
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (s->code == marks[i].code && s->end - s->at >= 4 + marks[i].len &&
            memcmp(file + s->at + 4, marks[i].text, marks[i].len) == 0)
            return &marks[i];
    return NULL;
}

static bool is_note(const struct segment *s)
{
    return s->code == CODE_COMMENT || (s->code >= CODE_APP0 && s->code <= CODE_APP15);
}

/* ---- reading ------------------------------------------------------------- */

static void read_density(struct notes *notes, const unsigned char *content, size_t len)
{
    double unit;
    int    x, y;

    if (len < 12)
        return;
    unit = content[7] == 1 ? 1 : content[7] == 2 ? 2.54 : 0;
    x = content[8] << 8 | content[9];
    y = content[10] << 8 | content[11];
    if (x && y && unit)
        notes->resolution = (struct resolution){unit * x, unit * y, true};
    else if (x && y && x != y) /* 1:1 is JFIF's way to say nothing */
        notes->resolution = (struct resolution){x, y, false};
}

static void read_segment(struct notes *notes, const unsigned char *file, const struct segment *s)
{
    const struct mark   *mark = find_mark(file, s);
    enum content         content = mark ? mark->content : OWN;
    size_t               head = 4 + (mark ? mark->len : 0);
    const unsigned char *bytes = file + s->at + head;
    size_t               len = s->end - s->at - head;

    switch (content) {
    case OWN:
    case OLD:
        notes_add(&notes->own, file + s->at, s->end - s->at);
        break;
    case OBSOLETE:
        break;
    case DENSITY:
        read_density(notes, file + s->at + 4, s->end - s->at - 4);
        break;
    case EXIF:
        notes_set_exif(notes, bytes, len);
        break;
    case XMP:
        if (!notes->xmp.len)
            notes_add(&notes->xmp, bytes, len);
        break;
    case RESOURCES: /* a long row is cut into segments */
        notes_add(&notes->resources, bytes, len);
        break;
    case PROFILE:
        if (len > 2) /* the parts are in order */
            notes_add(&notes->profile, bytes + 2, len - 2);
        break;
    }
}

void jpeg_read_notes(struct notes *notes, const unsigned char *file, size_t len)
{
    struct segment s = {.end = JPEG_START};

    while (next_segment(file, len, &s))
        if (is_note(&s))
            read_segment(notes, file, &s);
}

void jpeg_renew_own(struct buf *own)
{
    unsigned char *file = (unsigned char *)own->data;
    struct segment s = {.end = 0};
    size_t         kept = 0;
    bool           goes_on = false;

    while (next_segment(file, own->len, &s)) {
        const struct mark *mark = find_mark(file, &s);
        bool               is_rest = goes_on && s.code != CODE_COMMENT;

        goes_on = s.code != CODE_COMMENT && s.end - s.at > NOTE_MAX;
        if (is_rest || goes_on || (mark && mark->content == OLD) || pictures_within(file + s.at + 4, s.end - s.at - 4))
            continue;
        memmove(file + kept, file + s.at, s.end - s.at);
        kept += s.end - s.at;
    }
    own->len = kept;
}

/* ---- writing ------------------------------------------------------------- */

size_t jpeg_skip_head(const unsigned char *file, size_t len)
{
    struct segment s = {.end = JPEG_START};
    size_t         end = JPEG_START;

    while (next_segment(file, len, &s) && s.code == CODE_APP0)
        end = s.end;
    return end < len ? end : len;
}

static void add_segment(struct buf *out, int code, const char *mark, size_t mark_len, const void *bytes, size_t len)
{
    size_t        whole = 2 + mark_len + len;
    unsigned char head[4] = {0xff, (unsigned char)code, (unsigned char)(whole >> 8), (unsigned char)whole};

    if (!len || mark_len + len > SEGMENT_MAX)
        return;
    buf_append(out, head, sizeof head);
    buf_append(out, mark, mark_len);
    buf_append(out, bytes, len);
}

static void add_density(struct buf *out, const struct notes_view *view)
{
    unsigned      density[2];
    unsigned char fields[9] = {1, 1}; /* version 1.1, the unit, the densities, and no thumbnail */

    fields[2] = notes_density(view, 1, UINT16_MAX, density);
    for (int i = 0; i < 2; i++) {
        fields[3 + 2 * i] = (unsigned char)(density[i] >> 8);
        fields[4 + 2 * i] = (unsigned char)density[i];
    }
    add_segment(out, CODE_APP0, MARK("JFIF\0"), fields, sizeof fields);
}

/* A row that goes on in the next segment where one ends. */
static void add_row(struct buf *out, int code, const char *mark, size_t mark_len, const struct buf *row)
{
    size_t most = SEGMENT_MAX - mark_len;

    for (size_t at = 0; at < row->len; at += most)
        add_segment(out, code, mark, mark_len, row->data + at, row->len - at < most ? row->len - at : most);
}

static void add_profile(struct buf *out, const struct buf *profile)
{
    size_t most = SEGMENT_MAX - PROFILE_HEAD, parts = (profile->len + most - 1) / most;
    char   mark[PROFILE_HEAD] = "ICC_PROFILE";

    if (parts > 255)
        return;
    for (size_t i = 0; i < parts; i++) {
        mark[12] = (char)(i + 1);
        mark[13] = (char)parts;
        add_segment(out, CODE_APP2, mark, sizeof mark, profile->data + i * most,
                    i + 1 < parts ? most : profile->len - i * most);
    }
}

void jpeg_write_notes(struct buf *out, const struct notes *notes, const struct notes_view *view, bool has_jfif)
{
    buf_append(out, "\xff\xd8", JPEG_START);
    if (has_jfif)
        add_density(out, view);
    add_segment(out, CODE_APP1, MARK("Exif\0\0"), notes->exif.data, notes->exif.len);
    add_segment(out, CODE_APP1, MARK("http://ns.adobe.com/xap/1.0/\0"), notes->xmp.data, notes->xmp.len);
    add_row(out, CODE_APP13, MARK("Photoshop 3.0\0"), &notes->resources);
    add_profile(out, &notes->profile);
    buf_append(out, notes->own.data, notes->own.len);
}
