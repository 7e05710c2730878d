/* SPDX-License-Identifier: Apache-2.0 */
/* npy_stream.c - collects the header of a .npy file, then passes its numbers to gather.h. */
#include "kinds/matrix/spec/npy_stream.h"

#define PIECE 512 /* numbers converted at a time */

void npy_stream_begin(struct npy_stream *s, struct gather *g, int operand)
{
    *s = (struct npy_stream){.gather = g, .operand = operand};
}

void npy_stream_free(struct npy_stream *s) { buf_free(&s->start); }

static char letter(const struct npy_stream *s) { return (char)('A' + s->operand); }

/* The size of the numbers before conversion. */
static uint64_t file_bytes(const struct npy_stream *s) { return s->npy.rows * s->npy.cols * s->type.bytes; }

static enum err refuse_length(const struct npy_stream *s, const char *what, struct fault *why)
{
    return fault_set(why, ERR_BODY, "part %c %s: %llu x %llu of %c%zu are %llu bytes after the header", letter(s), what,
                     (ull)s->npy.rows, (ull)s->npy.cols, s->type.kind, s->type.bytes, (ull)file_bytes(s));
}

/* Called when the header is complete. */
static enum err open_numbers(struct npy_stream *s, struct fault *why)
{
    uint64_t max = s->gather->limits.upload_max, bytes = npy_data_bytes(&s->npy);
    char     header[NPY_HEADER_BYTES];

    s->has_header = true;
    s->left = file_bytes(s);
    if (max && (bytes > max || s->left > max))
        return fault_set(why, ERR_TOO_LARGE, "part %c has %llu bytes of numbers; the limit is %llu", letter(s),
                         (ull)(bytes > s->left ? bytes : s->left), (ull)max);
    if (!npy_type_is_plain(&s->type)) {
        npy_write_header_of(header, &s->npy);
        s->start.len = 0;
        buf_append(&s->start, header, sizeof header);
    }
    return gather_open_file(s->gather, s->operand, &s->npy, s->start.data, why);
}

/* Collects the header and nothing after it. *taken: the bytes consumed. */
static enum err read_header(struct npy_stream *s, const char *bytes, size_t len, size_t *taken, struct fault *why)
{
    size_t       need = 0;
    struct fault inner;
    enum err     e = npy_read_any_header(s->start.data, s->start.len, &s->npy, &s->type, &need, &inner);

    while (!e && need > s->start.len && *taken < len) {
        size_t wanted = need - s->start.len, here = len - *taken < wanted ? len - *taken : wanted;

        buf_append(&s->start, bytes + *taken, here);
        *taken += here;
        e = npy_read_any_header(s->start.data, s->start.len, &s->npy, &s->type, &need, &inner);
    }
    if (e)
        return fault_set(why, e, "part %c: %s", letter(s), inner.detail);
    if (need > s->start.len)
        return ERR_OK;
    e = open_numbers(s, why);
    s->start.len = 0;
    return e;
}

static enum err convert(struct npy_stream *s, const char *bytes, size_t count, struct fault *why)
{
    char     numbers[PIECE * sizeof(uint64_t)];
    enum err e = ERR_OK;

    while (count && !e) {
        size_t batch = count < PIECE ? count : PIECE, fit = npy_type_convert(&s->type, bytes, batch, numbers);

        s->done += fit;
        if (fit < batch) {
            uint64_t side = s->npy.is_fortran ? s->npy.rows : s->npy.cols, across = s->done / side,
                     along = s->done % side;

            return fault_set(why, ERR_BODY, "part %c: row %llu, column %llu is beyond int64, the largest integers here",
                             letter(s), (ull)(s->npy.is_fortran ? along : across),
                             (ull)(s->npy.is_fortran ? across : along));
        }
        e = gather_append(s->gather, s->operand, numbers, batch * dtype_bytes(s->npy.dtype), why);
        bytes += batch * s->type.bytes;
        count -= batch;
    }
    return e;
}

/* A piece may start or end in the middle of a number. */
static enum err convert_piece(struct npy_stream *s, const char *bytes, size_t len, struct fault *why)
{
    size_t   size = s->type.bytes;
    enum err e = ERR_OK;

    while (s->start.len && len) {
        buf_append(&s->start, bytes++, 1);
        len--;
        if (s->start.len < size)
            continue;
        e = convert(s, s->start.data, 1, why);
        s->start.len = 0;
    }
    if (!e)
        e = convert(s, bytes, len / size, why);
    buf_append(&s->start, bytes + len / size * size, len % size);
    return e;
}

enum err npy_stream_feed(struct npy_stream *s, const char *bytes, size_t len, struct fault *why)
{
    size_t   taken = 0;
    enum err e = s->has_header ? ERR_OK : read_header(s, bytes, len, &taken, why);

    if (e || !s->has_header || taken == len)
        return e;
    bytes += taken;
    len -= taken;

    /* Process the expected bytes first, so that the earliest error is reported however the file is split. */
    size_t expected = len < s->left ? len : s->left;

    s->left -= expected;
    if (expected)
        e = npy_type_is_plain(&s->type) ? gather_append(s->gather, s->operand, bytes, expected, why)
                                        : convert_piece(s, bytes, expected, why);
    return e || expected == len ? e : refuse_length(s, "is too long", why);
}

enum err npy_stream_end(struct npy_stream *s, struct fault *why)
{
    if (!s->has_header)
        return fault_set(why, ERR_BODY, "part %c is cut short within its NumPy header", letter(s));
    return s->left ? refuse_length(s, "is cut short", why) : gather_close(s->gather, s->operand, why);
}
