/* SPDX-License-Identifier: Apache-2.0 */
/* npz.c - reads zip members in order by their local headers, and ignores the redundant central directory. */
#include "kinds/matrix/spec/npz.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "kinds/matrix/spec/npy_stream.h"

#define FIXED_BYTES 30 /* of a local header, with its signature; the name and extra fields follow */
#define SIGNATURE_BYTES 4
#define PIECE_BYTES 16384 /* decompressed at a time */
#define SHOWN 40          /* bytes of a name that an error message quotes */

/* Offsets of the fields in a local header. */
enum { FLAGS = 6, METHOD = 8, CRC = 14, PACKED = 18, SIZE = 22, NAME = 26, EXTRA = 28 };
enum { FLAG_ENCRYPTED = 1, FLAG_STREAMED = 8 };
enum { METHOD_STORED = 0, METHOD_DEFLATED = 8 };

struct npz {
    struct gather *gather;
    int            operand;
    struct buf     header; /* of the current member, as far as it has arrived */
    bool           is_past_members;
    bool           has_array, is_by_name;

    uint64_t          left;    /* compressed bytes of the current member still to come */
    bool              is_used; /* the current member is the operand */
    bool              is_deflated, is_inflated;
    uint32_t          crc, expected_crc;
    z_stream          inflater;
    uint64_t          unpacked; /* bytes, of all members */
    struct npy_stream array;
};

struct npz *npz_new(struct gather *g, int operand)
{
    struct npz *a = xcalloc(1, sizeof *a);

    a->gather = g;
    a->operand = operand;
    npy_stream_begin(&a->array, g, operand);
    return a;
}

void npz_free(struct npz *a)
{
    if (!a)
        return;
    if (a->is_deflated)
        inflateEnd(&a->inflater);
    npy_stream_free(&a->array);
    buf_free(&a->header);
    free(a);
}

static enum err refuse(const struct npz *a, const char *what, struct fault *why)
{
    return fault_set(why, ERR_BODY, "part %c: the archive %s", 'A' + a->operand, what);
}

/* ---- headers ---- */

static uint64_t read_le(const char *p, int bytes)
{
    uint64_t value = 0;

    while (bytes--)
        value = value << 8 | (unsigned char)p[bytes];
    return value;
}

/* Returns the compressed size. Zip64 stores it in an extra field: id 1, length, size, compressed size. */
static uint64_t packed_size(const struct buf *h)
{
    uint64_t    packed = read_le(h->data + PACKED, 4);
    const char *p = h->data + FIXED_BYTES + read_le(h->data + NAME, 2), *end = h->data + h->len;

    while (packed == UINT32_MAX && end - p >= 4) {
        uint64_t len = read_le(p + 2, 2);

        if (read_le(p, 2) == 1 && len >= 16 && end - p >= 20)
            return read_le(p + 12, 8);
        if (len > (uint64_t)(end - p - 4))
            break;
        p += 4 + len;
    }
    return packed;
}

static bool starts_with(const char *name, size_t len, const char *start)
{
    return len >= strlen(start) && !memcmp(name, start, strlen(start));
}

static enum err refuse_member(const struct npz *a, const char *name, size_t len, struct fault *why)
{
    if (starts_with(name, len, "[Content_Types].xml") || starts_with(name, len, "_rels/") ||
        starts_with(name, len, "xl/") || starts_with(name, len, "docProps/") || starts_with(name, len, "mimetype"))
        return fault_set(why, ERR_BODY,
                         "part %c: this is a workbook of Excel or LibreOffice; use .npy, .npz, CSV or TSV. Save the "
                         "sheet as CSV, or: python3 -c 'import pandas; pandas.read_excel(\"FILE.xlsx\", "
                         "header=None).to_csv(\"FILE.csv\", header=False, index=False)'",
                         'A' + a->operand);
    return fault_set(why, ERR_BODY, "part %c: this is a zip archive with '%.*s'; use a NumPy archive (.npz)",
                     'A' + a->operand, (int)(len < SHOWN ? len : SHOWN), name);
}

/* Decides whether this member is the operand, from its name and the earlier members. */
static enum err choose(struct npz *a, const char *name, size_t len, struct fault *why)
{
    static const char ending[] = ".npy";
    size_t            stem = len - (sizeof ending - 1);
    bool              is_letter, is_operand;

    if (len < sizeof ending || memcmp(name + stem, ending, sizeof ending - 1) != 0)
        return refuse_member(a, name, len, why);
    is_letter = stem == 1 && (*name | 0x20) >= 'a' && (*name | 0x20) < 'a' + OPERANDS;
    is_operand = is_letter && (*name | 0x20) == 'a' + a->operand;
    a->is_used = is_operand || (!is_letter && !a->is_by_name);
    if (a->is_used && a->has_array)
        return fault_set(
            why, ERR_BODY,
            "part %c: the archive has several arrays; save one, or call the first of them %c: numpy.savez(FILE, "
            "%c=..)",
            'A' + a->operand, 'A' + a->operand, 'A' + a->operand);
    a->has_array |= a->is_used;
    a->is_by_name |= is_operand;
    return ERR_OK;
}

static enum err open_member(struct npz *a, struct fault *why)
{
    const char *h = a->header.data;
    uint64_t    flags = read_le(h + FLAGS, 2), method = read_le(h + METHOD, 2);
    enum err    e = choose(a, h + FIXED_BYTES, (size_t)read_le(h + NAME, 2), why);

    if (e)
        return e;
    if (flags & FLAG_ENCRYPTED)
        return refuse(a, "is encrypted", why);
    if (flags & FLAG_STREAMED)
        return refuse(a, "does not say how long its members are; save it again with numpy.savez into a file", why);
    if (method != METHOD_STORED && method != METHOD_DEFLATED)
        return refuse(a, "uses a compression that NumPy does not use", why);
    a->left = packed_size(&a->header);
    a->expected_crc = (uint32_t)read_le(h + CRC, 4);
    a->is_deflated = a->is_used && method == METHOD_DEFLATED;
    if (a->is_deflated && inflateInit2(&a->inflater, -MAX_WBITS) != Z_OK)
        return fault_set(why, ERR_MEMORY, "no memory to unpack an archive");
    return ERR_OK;
}

/* The header's length, as far as it is known yet. */
static size_t header_bytes(const struct buf *h)
{
    return h->len < FIXED_BYTES ? FIXED_BYTES
                                : FIXED_BYTES + (size_t)(read_le(h->data + NAME, 2) + read_le(h->data + EXTRA, 2));
}

/* Returns true from the end of a member's header to the end of its data. */
static bool is_in_member(const struct npz *a) { return a->header.len == header_bytes(&a->header); }

/* Collects a local header. Any other signature means that the members have ended, and the rest is ignored. */
static enum err read_header(struct npz *a, const char **at, const char *end, struct fault *why)
{
    static const char signature[] = "PK\x03\x04";
    struct buf       *h = &a->header;

    while (*at < end && !is_in_member(a)) {
        buf_append(h, (*at)++, 1);
        if (h->len == SIGNATURE_BYTES && memcmp(h->data, signature, SIGNATURE_BYTES) != 0) {
            a->is_past_members = true;
            return ERR_OK;
        }
    }
    return is_in_member(a) ? open_member(a, why) : ERR_OK;
}

/* ---- members ---- */

static enum err feed_array(struct npz *a, const char *bytes, size_t len, struct fault *why)
{
    a->crc = (uint32_t)crc32(a->crc, (const Bytef *)bytes, (uInt)len);
    return npy_stream_feed(&a->array, bytes, len, why);
}

static enum err unpack(struct npz *a, const char *bytes, size_t len, struct fault *why)
{
    z_stream *z = &a->inflater;
    char      piece[PIECE_BYTES];
    enum err  e = ERR_OK;

    z->next_in = (Bytef *)(void *)(uintptr_t)bytes; /* zlib only reads them */
    z->avail_in = (uInt)len;
    do {
        int result;

        z->next_out = (Bytef *)piece;
        z->avail_out = sizeof piece;
        result = a->is_inflated ? Z_DATA_ERROR : inflate(z, Z_NO_FLUSH);
        a->unpacked += sizeof piece - z->avail_out;
        e = feed_array(a, piece, sizeof piece - z->avail_out, why); /* an earlier error comes first */
        if (!e && result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR)
            e = refuse(a, "is damaged", why);
        a->is_inflated = result == Z_STREAM_END;
    } while (!e && (z->avail_in || (!z->avail_out && !a->is_inflated)));
    return e;
}

static enum err close_member(struct npz *a, struct fault *why)
{
    bool is_truncated = a->is_deflated && !a->is_inflated;

    a->header.len = 0;
    if (a->is_deflated)
        inflateEnd(&a->inflater);
    a->is_deflated = a->is_inflated = false;
    if (!a->is_used)
        return ERR_OK;
    return is_truncated || a->crc != a->expected_crc ? refuse(a, "is damaged", why) : npy_stream_end(&a->array, why);
}

static enum err read_member(struct npz *a, const char **at, const char *end, struct fault *why)
{
    size_t   len = (size_t)(end - *at) < a->left ? (size_t)(end - *at) : (size_t)a->left;
    enum err e = ERR_OK;

    len = len < PIECE_BYTES ? len : PIECE_BYTES;
    if (a->is_used && len)
        e = a->is_deflated ? unpack(a, *at, len, why) : feed_array(a, *at, len, why);
    *at += len;
    a->left -= len;
    return e || a->left ? e : close_member(a, why);
}

enum err npz_feed(struct npz *a, const char *bytes, size_t len, struct fault *why)
{
    const char *end = bytes + len;
    enum err    e = ERR_OK;

    while (!e && !a->is_past_members && bytes < end)
        e = is_in_member(a) ? read_member(a, &bytes, end, why) : read_header(a, &bytes, end, why);
    return e;
}

uint64_t npz_unpacked(const struct npz *a) { return a->unpacked; }

enum err npz_end(struct npz *a, struct fault *why)
{
    if (!a->is_past_members)
        return refuse(a, "is cut short", why);
    if (a->has_array)
        return ERR_OK;
    return fault_set(why, ERR_BODY, "part %c: the archive has no array called %c", 'A' + a->operand, 'A' + a->operand);
}
