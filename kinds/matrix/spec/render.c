/* SPDX-License-Identifier: Apache-2.0 */
/* render.c - a product as JSON, as a table (CSV, TSV), as a NumPy file, as bare numbers; whole, or a window of it.
 *
 * All are made while they are read, from blocks of the product, so that a
 * product of any size takes as much memory as a small one.
 *
 * JSON knows no infinity, and tables have many words for one. A product of up to SCAN_BYTES is looked through
 * before anything is said and refused as a whole; in a larger one the stream
 * breaks off where the number stands, which the client sees as an answer that
 * has no end.
 */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "common/numtext.h"
#include "kinds/matrix/spec/matrix.h"
#include "kinds/matrix/spec/npy.h"
#include "kinds/matrix/spec/mosaic.h"

/* ---- text -------------------------------------------------------------------------- */

#define NUMBERS_BYTES (64u << 10)       /* read from the product at a time */
#define SCAN_BYTES (4u << 20)           /* milliseconds; no result in a record is larger */
#define SCAN_SPANS 1024                 /* nor in more reads: a narrow window of long rows has many */
#define CELL_BYTES (NUMTEXT_BYTES + 24) /* one number and what stands around it */

/* What stands around the numbers; 0: nothing. */
struct notation {
    const char *name, *head;
    char        open, separator, close, between; /* of a row, of its numbers, of a row, of rows */
    const char *tail;
};

static const struct notation json = {"JSON", "{\"C\":[", '[', ',', ']', ',', "]}"};
static const struct notation json_rounded = {"JSON", "{\"C\":[", '[', ',', ']', ',', "],\"rounded\":true}"};
static const struct notation csv = {"CSV", "", 0, ',', '\n', 0, ""};
static const struct notation tsv = {"TSV", "", 0, '\t', '\n', 0, ""};

struct text {
    const struct notation *notation;
    struct mosaic          product;
    uint64_t               row, col; /* of the next number, within the window */
    uint64_t               read;     /* bytes of the window that have been read into numbers */
    char                  *numbers;
    size_t                 have, used;
    char                   left[CELL_BYTES]; /* printed, but too long for what was asked for */
    size_t                 left_len, left_at;
};

static bool is_finite(enum dtype type, const char *bytes)
{
    double f8;
    float  f4;

    if (type == DTYPE_F8)
        return memcpy(&f8, bytes, sizeof f8), isfinite(f8);
    if (type == DTYPE_F4)
        return memcpy(&f4, bytes, sizeof f4), isfinite(f4);
    return true;
}

/* Prints one finite number; returns the end. Where it reads "-0" it becomes -0.0: many a language has no other. */
static char *print_number(enum dtype type, const char *bytes, char *out)
{
    char   *start = out;
    double  f8;
    float   f4;
    int64_t i8;
    int32_t i4;

    switch (type) {
    case DTYPE_I8:
        memcpy(&i8, bytes, sizeof i8);
        return out + numtext_print_int(i8, out);
    case DTYPE_I4:
        memcpy(&i4, bytes, sizeof i4);
        return out + numtext_print_int(i4, out);
    case DTYPE_F4:
        memcpy(&f4, bytes, sizeof f4);
        out += numtext_print_f32(f4, out);
        break;
    default:
        memcpy(&f8, bytes, sizeof f8);
        out += numtext_print(f8, out);
    }
    if (out - start == 2 && start[0] == '-' && start[1] == '0') {
        *out++ = '.';
        *out++ = '0';
    }
    return out;
}

static enum err not_finite(const struct text *t, struct fault *why)
{
    return fault_set(why, ERR_ACCEPT,
                     "row %llu, column %llu is not finite, which %s cannot say; ask for application/x-npy",
                     (unsigned long long)(t->product.window.row + t->row),
                     (unsigned long long)(t->product.window.col + t->col), t->notation->name);
}

/* Goes on to the next number. */
static void advance(struct text *t)
{
    t->used += dtype_bytes(t->product.layout.dtype);
    if (++t->col == t->product.window.cols) {
        t->col = 0;
        t->row++;
    }
}

static char *put(char *out, char c)
{
    *out = c;
    return out + !!c;
}

/* The next number and what stands around it, at most CELL_BYTES; NULL when there is no word for it. */
static char *print_cell(struct text *t, char *out)
{
    const struct notation *n = t->notation;
    enum dtype             type = t->product.layout.dtype;
    bool                   is_last = t->col + 1 == t->product.window.cols;

    if (!is_finite(type, t->numbers + t->used))
        return NULL;
    if (!t->col)
        out = put(out, n->open);
    out = print_number(type, t->numbers + t->used, out);
    if (!is_last)
        out = put(out, n->separator);
    else if (t->row + 1 == t->product.window.rows)
        out = stpcpy(put(out, n->close), n->tail);
    else
        out = put(put(out, n->close), n->between);
    advance(t);
    return out;
}

/* More numbers, if all were used and there are more: false when they cannot be read. */
static bool fill(struct text *t, struct fault *why)
{
    size_t  room = (size_t)(t->product.bytes < NUMBERS_BYTES ? t->product.bytes : NUMBERS_BYTES);
    int64_t got;

    if (t->used < t->have)
        return true;
    got = mosaic_read(&t->product, t->read, t->numbers, room, why);
    if (got < 0)
        return false;
    t->read += (uint64_t)got;
    t->have = (size_t)got;
    t->used = 0;
    return true;
}

/* Hands out what was printed and did not fit. */
static char *take_left(struct text *t, char *out, size_t len)
{
    size_t left = t->left_len - t->left_at;

    len = len < left ? len : left;
    memcpy(out, t->left + t->left_at, len);
    t->left_at += len;
    return out + len;
}

static int64_t read_text(void *stream, uint64_t offset, char *out, size_t len, struct fault *why)
{
    struct text *t = stream;
    char        *p = take_left(t, out, len), *end = out + len;

    (void)offset;
    if (!fill(t, why))
        return -1;
    while (p < end && t->used < t->have) {
        bool  fits = end - p >= CELL_BYTES;
        char *printed = print_cell(t, fits ? p : t->left);

        if (!printed) {
            not_finite(t, why);
            return -1;
        }
        if (fits) {
            p = printed;
        } else {
            t->left_at = 0;
            t->left_len = (size_t)(printed - t->left);
            p = take_left(t, p, (size_t)(end - p));
        }
    }
    return p - out;
}

static void close_text(void *stream)
{
    struct text *t = stream;

    free(t->numbers);
    free(t);
}

/* Whether every number of the window can be said; of one that is large or scattered nobody looks ahead. What was
 * read is kept if it is all there is. */
static enum err scan(struct text *t, struct fault *why)
{
    enum dtype type = t->product.layout.dtype;

    if (t->product.bytes > SCAN_BYTES || mosaic_spans(&t->product) > SCAN_SPANS ||
        (type != DTYPE_F8 && type != DTYPE_F4))
        return ERR_OK;
    while (t->read < t->product.bytes) {
        if (!fill(t, why))
            return why->err;
        while (t->used < t->have) {
            if (!is_finite(type, t->numbers + t->used))
                return not_finite(t, why);
            advance(t);
        }
    }
    t->row = t->col = t->used = 0;
    if (t->have < t->product.bytes)
        t->have = t->read = 0;
    return ERR_OK;
}

static enum err open_text(const struct result_face *face, const char *rows, const char *cols,
                          const struct notation *notation, void **stream, uint64_t *size, struct fault *why)
{
    struct text *t = xcalloc(1, sizeof *t);
    enum err     e = mosaic_open(face, rows, cols, &t->product, why);

    t->notation = notation;
    if (!e) {
        t->numbers = xmalloc(t->product.bytes < NUMBERS_BYTES ? (size_t)t->product.bytes : NUMBERS_BYTES);
        e = scan(t, why);
    }
    if (e) {
        close_text(t);
        return e;
    }
    t->left_len = (size_t)(stpcpy(t->left, notation->head) - t->left);
    *size = RENDER_SIZE_UNKNOWN;
    *stream = t;
    return ERR_OK;
}

/* Releases before 0.7.0 rounded integers, and marked that in the record. */
static enum err open_json(const struct result_face *face, const char *rows, const char *cols, void **stream,
                          uint64_t *size, struct fault *why)
{
    bool is_rounded = strstr(face->layout, "\"rounded\":true");

    return open_text(face, rows, cols, is_rounded ? &json_rounded : &json, stream, size, why);
}

static enum err open_csv(const struct result_face *face, const char *rows, const char *cols, void **stream,
                         uint64_t *size, struct fault *why)
{
    return open_text(face, rows, cols, &csv, stream, size, why);
}

static enum err open_tsv(const struct result_face *face, const char *rows, const char *cols, void **stream,
                         uint64_t *size, struct fault *why)
{
    return open_text(face, rows, cols, &tsv, stream, size, why);
}

/* ---- NumPy, bare numbers ------------------------------------------------------------- */

struct numbers {
    struct mosaic product;
    char          head[NPY_HEADER_BYTES];
    size_t        head_len; /* 0: without one */
};

static enum err open_numbers(const struct result_face *face, const char *rows, const char *cols, size_t head_len,
                             void **stream, uint64_t *size, struct fault *why)
{
    struct numbers *n = xcalloc(1, sizeof *n);
    enum err        e = mosaic_open(face, rows, cols, &n->product, why);

    if (e) {
        free(n);
        return e;
    }
    n->head_len = head_len;
    npy_write_header(n->head, n->product.layout.dtype, n->product.window.rows, n->product.window.cols);
    *size = head_len + n->product.bytes;
    *stream = n;
    return ERR_OK;
}

static enum err open_npy(const struct result_face *face, const char *rows, const char *cols, void **stream,
                         uint64_t *size, struct fault *why)
{
    return open_numbers(face, rows, cols, NPY_HEADER_BYTES, stream, size, why);
}

static enum err open_octets(const struct result_face *face, const char *rows, const char *cols, void **stream,
                            uint64_t *size, struct fault *why)
{
    return open_numbers(face, rows, cols, 0, stream, size, why);
}

static int64_t read_numbers(void *stream, uint64_t offset, char *out, size_t len, struct fault *why)
{
    const struct numbers *n = stream;
    size_t                head = 0;
    int64_t               got;

    if (offset < n->head_len) {
        head = n->head_len - (size_t)offset;
        head = head < len ? head : len;
        memcpy(out, n->head + offset, head);
        if (head == len)
            return (int64_t)len;
    }
    got = mosaic_read(&n->product, offset + head - n->head_len, out + head, len - head, why);
    return got < 0 ? got : got + (int64_t)head;
}

static const struct schema product_schema[] = {
    {"Product", "The product of two matrices, or a window of it.",
     (const struct schema_field[]){
         {"C", "number[][]", "A list of rows."},
         {"rounded?", "flag", "Only from releases before 0.7.0: some whole numbers may not be exact."},
         {0}}},
    {0},
};

const struct rendering matrix_renderings[] = {
    {"application/json", false, open_json, read_text, close_text, product_schema},
    {"application/x-npy", true, open_npy, read_numbers, free, NULL},
    {"application/octet-stream", true, open_octets, read_numbers, free, NULL},
    {"text/csv", false, open_csv, read_text, close_text, NULL},
    {"text/tab-separated-values", false, open_tsv, read_text, close_text, NULL},
    {0},
};
