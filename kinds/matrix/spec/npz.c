/* SPDX-License-Identifier: Apache-2.0 */
/* npz.c - the members in the order in which they lie, each by the header in front of it.
 *
 * The list at the end of the archive repeats what the headers say; it is not read.
 */
#include "kinds/matrix/spec/npz.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <zlib.h>

#include "kinds/matrix/spec/npy_stream.h"

#define FIXED_BYTES 30 /* of a member's header, its signature included; then come name and extra fields */
#define SIGNATURE_BYTES 4
#define PIECE_BYTES 16384 /* that are unpacked at a time */
#define SHOWN 40          /* bytes of a name that a detail repeats */

/* Where the fields of a header are. */
enum { FLAGS = 6, METHOD = 8, SUM = 14, PACKED = 18, SIZE = 22, NAME = 26, EXTRA = 28 };
enum { FLAG_ENCRYPTED = 1, FLAG_STREAMED = 8 };
enum { METHOD_STORED = 0, METHOD_DEFLATED = 8 };

struct archive {
    struct gather *gather;
    int            operand;
    struct buf     header; /* of the next member, as far as it has come */
    bool           is_over;
    bool           has_array, is_by_name;

    uint64_t      left;    /* packed bytes of the member at hand that are still to come */
    bool          is_used; /* it is the operand */
    bool          is_packed, is_unpacked;
    uint32_t      sum, wanted_sum;
    z_stream      unpacking;
    uint64_t      unpacked; /* bytes, of all members */
    struct binary binary;
};

struct archive *archive_new(struct gather *g, int operand)
{
    struct archive *a = xcalloc(1, sizeof *a);

    a->gather = g;
    a->operand = operand;
    binary_begin(&a->binary, g, operand);
    return a;
}

void archive_free(struct archive *a)
{
    if (!a)
        return;
    if (a->is_packed)
        inflateEnd(&a->unpacking);
    binary_free(&a->binary);
    buf_free(&a->header);
    free(a);
}

static enum err refuse(const struct archive *a, const char *what, struct fault *why)
{
    return fault_set(why, ERR_BODY, "part %c: the archive %s", 'A' + a->operand, what);
}

/* ---- headers -------------------------------------------------------------------- */

/* A number of so many bytes at p. */
static uint64_t number(const char *p, int bytes)
{
    uint64_t value = 0;

    while (bytes--)
        value = value << 8 | (unsigned char)p[bytes];
    return value;
}

/* The packed size, which large archives have in an extra field: 1, its length, size, packed size. */
static uint64_t packed_size(const struct buf *h)
{
    uint64_t    packed = number(h->data + PACKED, 4);
    const char *p = h->data + FIXED_BYTES + number(h->data + NAME, 2), *end = h->data + h->len;

    while (packed == UINT32_MAX && end - p >= 4) {
        uint64_t len = number(p + 2, 2);

        if (number(p, 2) == 1 && len >= 16 && end - p >= 20)
            return number(p + 12, 8);
        if (len > (uint64_t)(end - p - 4))
            break;
        p += 4 + len;
    }
    return packed;
}

static bool has_start(const char *name, size_t len, const char *start)
{
    return len >= strlen(start) && !memcmp(name, start, strlen(start));
}

static enum err refuse_member(const struct archive *a, const char *name, size_t len, struct fault *why)
{
    if (has_start(name, len, "[Content_Types].xml") || has_start(name, len, "_rels/") || has_start(name, len, "xl/") ||
        has_start(name, len, "docProps/") || has_start(name, len, "mimetype"))
        return fault_set(
            why, ERR_BODY,
            "part %c: this is a workbook of Excel or LibreOffice; taken are .npy, .npz, CSV and TSV. Save the "
            "sheet as CSV, or: python3 -c 'import pandas; pandas.read_excel(\"FILE.xlsx\", "
            "header=None).to_csv(\"FILE.csv\", header=False, index=False)'",
            'A' + a->operand);
    return fault_set(why, ERR_BODY,
                     "part %c: this is a zip archive with '%.*s'; taken are archives of NumPy arrays (.npz)",
                     'A' + a->operand, (int)(len < SHOWN ? len : SHOWN), name);
}

/* Whether the array is the operand, by its name and what came before it. */
static enum err choose(struct archive *a, const char *name, size_t len, struct fault *why)
{
    static const char ending[] = ".npy";
    size_t            stem = len - (sizeof ending - 1);
    bool              is_letter, is_mine;

    if (len < sizeof ending || memcmp(name + stem, ending, sizeof ending - 1) != 0)
        return refuse_member(a, name, len, why);
    is_letter = stem == 1 && (*name | 0x20) >= 'a' && (*name | 0x20) < 'a' + OPERANDS;
    is_mine = is_letter && (*name | 0x20) == 'a' + a->operand;
    a->is_used = is_mine || (!is_letter && !a->is_by_name);
    if (a->is_used && a->has_array)
        return fault_set(
            why, ERR_BODY,
            "part %c: the archive has several arrays; save one, or call the first of them %c: numpy.savez(FILE, "
            "%c=..)",
            'A' + a->operand, 'A' + a->operand, 'A' + a->operand);
    a->has_array |= a->is_used;
    a->is_by_name |= is_mine;
    return ERR_OK;
}

static enum err open_member(struct archive *a, struct fault *why)
{
    const char *h = a->header.data;
    uint64_t    flags = number(h + FLAGS, 2), method = number(h + METHOD, 2);
    enum err    e = choose(a, h + FIXED_BYTES, (size_t)number(h + NAME, 2), why);

    if (e)
        return e;
    if (flags & FLAG_ENCRYPTED)
        return refuse(a, "is encrypted", why);
    if (flags & FLAG_STREAMED)
        return refuse(a, "does not say how long its members are; save it again with numpy.savez into a file", why);
    if (method != METHOD_STORED && method != METHOD_DEFLATED)
        return refuse(a, "is packed in a way that NumPy does not use", why);
    a->left = packed_size(&a->header);
    a->wanted_sum = (uint32_t)number(h + SUM, 4);
    a->is_packed = a->is_used && method == METHOD_DEFLATED;
    if (a->is_packed && inflateInit2(&a->unpacking, -MAX_WBITS) != Z_OK)
        return fault_set(why, ERR_MEMORY, "no memory to unpack an archive");
    return ERR_OK;
}

/* Bytes of the header, as far as it tells. */
static size_t header_bytes(const struct buf *h)
{
    return h->len < FIXED_BYTES ? FIXED_BYTES
                                : FIXED_BYTES + (size_t)(number(h->data + NAME, 2) + number(h->data + EXTRA, 2));
}

/* Whether the header of a member is there, and the member itself not yet. */
static bool is_in_member(const struct archive *a) { return a->header.len == header_bytes(&a->header); }

/* Collects a header; behind the last member something else comes, and no more is read. */
static enum err read_header(struct archive *a, const char **at, const char *end, struct fault *why)
{
    static const char signature[] = "PK\x03\x04";
    struct buf       *h = &a->header;

    while (*at < end && !is_in_member(a)) {
        buf_append(h, (*at)++, 1);
        if (h->len == SIGNATURE_BYTES && memcmp(h->data, signature, SIGNATURE_BYTES) != 0) {
            a->is_over = true;
            return ERR_OK;
        }
    }
    return is_in_member(a) ? open_member(a, why) : ERR_OK;
}

/* ---- members ----------------------------------------------------------------------- */

static enum err take(struct archive *a, const char *bytes, size_t len, struct fault *why)
{
    a->sum = (uint32_t)crc32(a->sum, (const Bytef *)bytes, (uInt)len);
    return binary_feed(&a->binary, bytes, len, why);
}

static enum err unpack(struct archive *a, const char *bytes, size_t len, struct fault *why)
{
    z_stream *z = &a->unpacking;
    char      piece[PIECE_BYTES];
    enum err  e = ERR_OK;

    z->next_in = (Bytef *)(void *)(uintptr_t)bytes; /* it only reads them */
    z->avail_in = (uInt)len;
    do {
        int result;

        z->next_out = (Bytef *)piece;
        z->avail_out = sizeof piece;
        result = a->is_unpacked ? Z_DATA_ERROR : inflate(z, Z_NO_FLUSH);
        a->unpacked += sizeof piece - z->avail_out;
        e = take(a, piece, sizeof piece - z->avail_out, why); /* first what came before a fault */
        if (!e && result != Z_OK && result != Z_STREAM_END && result != Z_BUF_ERROR)
            e = refuse(a, "is damaged", why);
        a->is_unpacked = result == Z_STREAM_END;
    } while (!e && (z->avail_in || (!z->avail_out && !a->is_unpacked)));
    return e;
}

/* The member is over, and so is what was kept for it. */
static enum err close_member(struct archive *a, struct fault *why)
{
    bool is_cut = a->is_packed && !a->is_unpacked;

    a->header.len = 0;
    if (a->is_packed)
        inflateEnd(&a->unpacking);
    a->is_packed = a->is_unpacked = false;
    if (!a->is_used)
        return ERR_OK;
    return is_cut || a->sum != a->wanted_sum ? refuse(a, "is damaged", why) : binary_end(&a->binary, why);
}

/* Bytes of the member at hand. */
static enum err read_member(struct archive *a, const char **at, const char *end, struct fault *why)
{
    size_t   len = (size_t)(end - *at) < a->left ? (size_t)(end - *at) : (size_t)a->left;
    enum err e = ERR_OK;

    len = len < PIECE_BYTES ? len : PIECE_BYTES;
    if (a->is_used && len)
        e = a->is_packed ? unpack(a, *at, len, why) : take(a, *at, len, why);
    *at += len;
    a->left -= len;
    return e || a->left ? e : close_member(a, why);
}

enum err archive_feed(struct archive *a, const char *bytes, size_t len, struct fault *why)
{
    const char *end = bytes + len;
    enum err    e = ERR_OK;

    while (!e && !a->is_over && bytes < end)
        e = is_in_member(a) ? read_member(a, &bytes, end, why) : read_header(a, &bytes, end, why);
    return e;
}

uint64_t archive_unpacked(const struct archive *a) { return a->unpacked; }

enum err archive_end(struct archive *a, struct fault *why)
{
    if (!a->is_over)
        return refuse(a, "is cut short", why);
    if (a->has_array)
        return ERR_OK;
    return fault_set(why, ERR_BODY, "part %c: the archive has no array called %c", 'A' + a->operand, 'A' + a->operand);
}
