/* SPDX-License-Identifier: Apache-2.0 */
/* npy_stream.c - see the header. */
#include "kinds/matrix/spec/npy_stream.h"

#define PIECE 512 /* numbers that are converted at a time */

void binary_begin(struct binary *b, struct gather *g, int operand)
{
    *b = (struct binary){.gather = g, .operand = operand};
}

void binary_free(struct binary *b) { buf_free(&b->start); }

static char letter(const struct binary *b) { return (char)('A' + b->operand); }

/* Bytes of the numbers as they come. */
static uint64_t file_bytes(const struct binary *b) { return b->npy.rows * b->npy.cols * b->wire.bytes; }

static enum err refuse_length(const struct binary *b, const char *what, struct fault *why)
{
    return fault_set(why, ERR_BODY, "part %c %s: %llu x %llu of %c%zu are %llu bytes behind the header", letter(b),
                     what, (ull)b->npy.rows, (ull)b->npy.cols, b->wire.kind, b->wire.bytes, (ull)file_bytes(b));
}

/* ---- the header ---------------------------------------------------------------- */

/* All of it is there. */
static enum err open_numbers(struct binary *b, struct fault *why)
{
    uint64_t most = b->gather->limits.upload_max, bytes = npy_data_bytes(&b->npy);
    char     header[NPY_HEADER_BYTES];

    b->has_header = true;
    b->left = file_bytes(b);
    if (most && (bytes > most || b->left > most))
        return fault_set(why, ERR_TOO_LARGE, "part %c has %llu bytes of numbers; at most %llu are taken", letter(b),
                         (ull)(bytes > b->left ? bytes : b->left), (ull)most);
    if (!wire_is_plain(&b->wire)) {
        npy_write_header_of(header, &b->npy);
        b->start.len = 0;
        buf_append(&b->start, header, sizeof header);
    }
    return gather_open_file(b->gather, b->operand, &b->npy, b->start.data, why);
}

/* Collects the header, and no more than it; tells how many bytes that took. */
static enum err read_header(struct binary *b, const char *bytes, size_t len, size_t *taken, struct fault *why)
{
    size_t       need = 0;
    struct fault inner;
    enum err     e = npy_read_any_header(b->start.data, b->start.len, &b->npy, &b->wire, &need, &inner);

    while (!e && need > b->start.len && *taken < len) {
        size_t wanted = need - b->start.len, here = len - *taken < wanted ? len - *taken : wanted;

        buf_append(&b->start, bytes + *taken, here);
        *taken += here;
        e = npy_read_any_header(b->start.data, b->start.len, &b->npy, &b->wire, &need, &inner);
    }
    if (e)
        return fault_set(why, e, "part %c: %s", letter(b), inner.detail);
    if (need > b->start.len)
        return ERR_OK;
    e = open_numbers(b, why);
    b->start.len = 0;
    return e;
}

/* ---- the numbers ----------------------------------------------------------------- */

/* Converts whole numbers. */
static enum err convert(struct binary *b, const char *bytes, size_t count, struct fault *why)
{
    char     numbers[PIECE * sizeof(uint64_t)];
    enum err e = ERR_OK;

    while (count && !e) {
        size_t some = count < PIECE ? count : PIECE, fit = wire_convert(&b->wire, bytes, some, numbers);

        b->done += fit;
        if (fit < some) {
            uint64_t side = b->npy.is_fortran ? b->npy.rows : b->npy.cols, across = b->done / side,
                     along = b->done % side;

            return fault_set(why, ERR_BODY, "part %c: row %llu, column %llu is beyond int64, the largest integers here",
                             letter(b), (ull)(b->npy.is_fortran ? along : across),
                             (ull)(b->npy.is_fortran ? across : along));
        }
        e = gather_append(b->gather, b->operand, numbers, some * dtype_bytes(b->npy.dtype), why);
        bytes += some * b->wire.bytes;
        count -= some;
    }
    return e;
}

/* The pieces may cut a number. */
static enum err convert_piece(struct binary *b, const char *bytes, size_t len, struct fault *why)
{
    size_t   size = b->wire.bytes;
    enum err e = ERR_OK;

    while (b->start.len && len) {
        buf_append(&b->start, bytes++, 1);
        len--;
        if (b->start.len < size)
            continue;
        e = convert(b, b->start.data, 1, why);
        b->start.len = 0;
    }
    if (!e)
        e = convert(b, bytes, len / size, why);
    buf_append(&b->start, bytes + len / size * size, len % size);
    return e;
}

enum err binary_feed(struct binary *b, const char *bytes, size_t len, struct fault *why)
{
    size_t   taken = 0;
    enum err e = b->has_header ? ERR_OK : read_header(b, bytes, len, &taken, why);

    if (e || !b->has_header || taken == len)
        return e;
    bytes += taken;
    len -= taken;

    /* The expected bytes first, so that the error is the earliest one however the file is cut into pieces. */
    size_t expected = len < b->left ? len : b->left;

    b->left -= expected;
    if (expected)
        e = wire_is_plain(&b->wire) ? gather_append(b->gather, b->operand, bytes, expected, why)
                                    : convert_piece(b, bytes, expected, why);
    return e || expected == len ? e : refuse_length(b, "is too long", why);
}

enum err binary_end(struct binary *b, struct fault *why)
{
    if (!b->has_header)
        return fault_set(why, ERR_BODY, "part %c is cut short within its NumPy header", letter(b));
    return b->left ? refuse_length(b, "is cut short", why) : gather_close(b->gather, b->operand, why);
}
