/* SPDX-License-Identifier: Apache-2.0 */
/* intake.c - the ways in which two operands come as one body.
 *
 * JSON:  the whole document goes to the reader, whatever the encoding (encoding.h).
 * Form:  the parts A and B, each a NumPy file (npy_stream.h) or archive (npz.h), a table (table.h), rows in JSON
 *        (reader.h), or the text of an object (origin.h). Which of them its first bytes tell.
 */
#include "kinds/matrix/spec/intake.h"

#include <stdlib.h>
#include <string.h>

#include "common/encoding.h"
#include "kinds/matrix/spec/npz.h"
#include "kinds/matrix/spec/npy_stream.h"
#include "kinds/matrix/spec/format.h"
#include "kinds/matrix/spec/gather.h"
#include "kinds/matrix/spec/origin.h"
#include "kinds/matrix/spec/reader.h"
#include "kinds/matrix/spec/table.h"

#define SHOWN 60 /* bytes of a part's name that a detail repeats */

/* ---- JSON --------------------------------------------------------------- */

struct json_intake {
    struct gather         gather;
    struct encoding       encoding;
    struct matrix_reader *reader; /* owned */
};

static void *json_begin(const struct limits *limits, const struct blobs_face *blobs)
{
    struct json_intake *j = xcalloc(1, sizeof(*j));

    gather_init(&j->gather, limits, blobs);
    j->reader = matrix_reader_new(&j->gather);
    return j;
}

static enum err read_json(void *ctx, const char *text, size_t len, struct fault *why)
{
    return matrix_reader_feed(((struct json_intake *)ctx)->reader, text, len, why);
}

static enum err json_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why)
{
    struct json_intake *j = ctx;

    (void)part, (void)is_first;
    return encoding_feed(&j->encoding, bytes, len, read_json, j, why);
}

static void json_abort(void *ctx)
{
    struct json_intake *j = ctx;

    matrix_reader_free(j->reader);
    gather_fini(&j->gather);
    free(j);
}

static enum err json_each_blob(void *ctx, void (*fn)(void *ctx, const char *name, size_t len), void *fn_ctx,
                               struct fault *why)
{
    (void)why;
    gather_each_blob(&((struct json_intake *)ctx)->gather, fn, fn_ctx);
    return ERR_OK;
}

static enum err json_end(void *ctx, struct args *args, struct taken *out, struct fault *why)
{
    struct json_intake *j = ctx;
    enum err            e = encoding_end(&j->encoding, read_json, j, why);

    if (!e)
        e = matrix_reader_finish(j->reader, why);
    if (!e)
        e = gather_finish(&j->gather, args, out, why);
    json_abort(j);
    return e;
}

/* ---- a form --------------------------------------------------------------- */

/* From PART_TEXT on it is text: of which kind is known when its first characters are. */
enum part_state { PART_NONE, PART_START, PART_NPY, PART_ARCHIVE, PART_TEXT, PART_OBJECT, PART_ROWS, PART_TABLE };

struct form_intake {
    struct gather     gather;
    enum part_state   state;
    int               current;  /* operand whose part is being read */
    struct buf        start;    /* of the part, until it tells what the part is; or all of the object */
    struct npy_stream binary;   /* PART_NPY */
    struct npz       *archive;  /* PART_ARCHIVE; owned */
    struct encoding   encoding; /* of a text */
    struct table      table;    /* PART_TABLE */
    uint64_t          total;    /* bytes of all parts */

    struct matrix_reader *rows;        /* PART_ROWS; owned */
    bool                  has_bracket; /* PART_TEXT: start has a '[' among its white space */
    struct margins        margins;
    bool                  is_table[OPERANDS];
};

static void *form_begin(const struct limits *limits, const struct blobs_face *blobs)
{
    struct form_intake *f = xcalloc(1, sizeof(*f));

    gather_init(&f->gather, limits, blobs);
    f->margins = margins_default();
    return f;
}

static enum err form_take_params(void *ctx, struct args *args, struct fault *why)
{
    return margins_take(&((struct form_intake *)ctx)->margins, args, why);
}

static void forget_part(struct form_intake *f)
{
    npy_stream_free(&f->binary);
    npz_free(f->archive);
    table_free(&f->table);
    matrix_reader_free(f->rows);
    f->rows = NULL;
    f->has_bracket = false;
    f->binary = (struct npy_stream){0};
    f->archive = NULL;
    f->table = (struct table){0};
    f->start.len = 0;
}

static void form_abort(void *ctx)
{
    struct form_intake *f = ctx;

    forget_part(f);
    gather_fini(&f->gather);
    buf_free(&f->start);
    free(f);
}

/* Says in which part something is wrong, where the fault does not say it itself. */
static enum err of_part(const struct form_intake *f, const struct fault *inner, struct fault *why)
{
    bool says_part = f->state == PART_NPY || f->state == PART_ARCHIVE;

    if (!says_part && (f->state != PART_TABLE || inner->err == ERR_BODY))
        return fault_set(why, inner->err, "part %c: %s", 'A' + f->current, inner->detail);
    *why = *inner;
    return why->err;
}

/* What is beyond the longest object need not be kept: that there is more is enough to refuse it. */
static void read_object(struct form_intake *f, const char *text, size_t len)
{
    size_t room = ORIGIN_MAX + 1 - f->start.len;

    buf_append(&f->start, text, len < room ? len : room);
}

static enum err read_known_text(struct form_intake *f, const char *text, size_t len, struct fault *why)
{
    if (f->state == PART_TABLE)
        return table_feed(&f->table, text, len, why);
    if (f->state == PART_ROWS)
        return matrix_reader_feed(f->rows, text, len, why);
    read_object(f, text, len);
    return ERR_OK;
}

/* Begins a text of this kind with what is in f->start. An object stays there. */
static enum err open_text(struct form_intake *f, enum part_state kind, struct fault *why)
{
    f->state = kind;
    if (kind == PART_OBJECT)
        return ERR_OK;
    if (kind == PART_ROWS) {
        f->rows = matrix_reader_new_rows(&f->gather, f->current);
    } else {
        f->is_table[f->current] = true;
        if (f->is_table[!f->current] && margins_check_pair(&f->margins, why))
            return why->err;
        table_begin(&f->table, &f->gather, f->current, &f->margins);
    }
    return read_known_text(f, f->start.data, f->start.len, why);
}

/* What a text is whose start ends with c; PART_TEXT: not known yet. One bracket may begin a table: [m],[kg] */
static enum part_state kind_of_text(struct form_intake *f, char c)
{
    if (c == '{' && !f->has_bracket)
        return PART_OBJECT;
    if (c == '[' && f->has_bracket)
        return PART_ROWS;
    f->has_bracket |= c == '[';
    return c && strchr("[ \t\r\n", c) && f->start.len < ORIGIN_MAX ? PART_TEXT : PART_TABLE;
}

/* Text of the part, whatever its encoding was. */
static enum err read_text(void *ctx, const char *text, size_t len, struct fault *why)
{
    struct form_intake *f = ctx;
    enum err            e = ERR_OK;

    for (; f->state == PART_TEXT && len; text++, len--) {
        enum part_state kind;

        buf_append(&f->start, text, 1);
        kind = kind_of_text(f, *text);
        if (kind != PART_TEXT)
            e = open_text(f, kind, why);
    }
    return e || !len ? e : read_known_text(f, text, len, why);
}

/* What comes out of an archive counts towards the limit of the form. */
static enum err read_archive(struct form_intake *f, const char *bytes, size_t len, struct fault *why)
{
    uint64_t before = npz_unpacked(f->archive);
    enum err e = npz_feed(f->archive, bytes, len, why);

    f->total += npz_unpacked(f->archive) - before;
    return e;
}

/* Bytes of a part that is known. */
static enum err read_known(struct form_intake *f, const char *bytes, size_t len, struct fault *why)
{
    if (f->state == PART_NPY)
        return npy_stream_feed(&f->binary, bytes, len, why);
    if (f->state == PART_ARCHIVE)
        return read_archive(f, bytes, len, why);
    return encoding_feed(&f->encoding, bytes, len, read_text, f, why);
}

/* The start tells what the part is: it is read as such. */
static enum err open_known(struct form_intake *f, enum format format, struct fault *why)
{
    char   start[FORMAT_MAX];
    size_t len = f->start.len;

    if (format == FORMAT_OTHER)
        return format_refuse(f->start.data, len, why);
    memcpy(start, f->start.data, len);
    f->start.len = 0;
    f->encoding = (struct encoding){0};
    f->state = format == FORMAT_NPY ? PART_NPY : format == FORMAT_ZIP ? PART_ARCHIVE : PART_TEXT;
    if (f->state == PART_NPY)
        npy_stream_begin(&f->binary, &f->gather, f->current);
    if (f->state == PART_ARCHIVE)
        f->archive = npz_new(&f->gather, f->current);
    return read_known(f, start, len, why);
}

static enum err read_part(struct form_intake *f, const char *bytes, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    while (f->state == PART_START && len && !e) {
        enum format format;

        buf_append(&f->start, bytes++, 1);
        len--;
        format = format_of(f->start.data, f->start.len);
        if (format != FORMAT_UNDECIDED)
            e = open_known(f, format, why);
    }
    return e || !len ? e : read_known(f, bytes, len, why);
}

static enum err close_text(struct form_intake *f, struct fault *why)
{
    enum err e = encoding_end(&f->encoding, read_text, f, why);

    if (!e && f->state == PART_TEXT)
        e = f->start.len ? open_text(f, PART_TABLE, why) : fault_set(why, ERR_BODY, "it is empty");
    if (e)
        return e;
    if (f->state == PART_ROWS)
        return matrix_reader_finish(f->rows, why);
    return f->state == PART_OBJECT ? origin_read(&f->start, 0, &f->gather, f->current, why) : table_end(&f->table, why);
}

/* The part at hand is over. */
static enum err close_part(struct form_intake *f, struct fault *why)
{
    bool         is_npy = f->start.len && *f->start.data == '\x93';
    struct fault inner;
    enum err     e = ERR_OK;

    if (f->state == PART_START && !f->start.len)
        return fault_set(why, ERR_BODY, "part %c is empty", 'A' + f->current);
    if (f->state == PART_START)
        e = open_known(f, is_npy ? FORMAT_NPY : FORMAT_TEXT, &inner);
    if (!e && f->state == PART_NPY)
        e = npy_stream_end(&f->binary, &inner);
    else if (!e && f->state == PART_ARCHIVE)
        e = npz_end(f->archive, &inner);
    else if (!e && f->state >= PART_TEXT)
        e = close_text(f, &inner);
    if (e)
        return of_part(f, &inner, why);
    forget_part(f);
    f->state = PART_NONE;
    return ERR_OK;
}

static enum err open_part(struct form_intake *f, const char *name, struct fault *why)
{
    enum err e = close_part(f, why);

    if (e)
        return e;
    if ((*name != 'A' && *name != 'B') || name[1])
        return fault_set(why, ERR_BODY, "the form has a part '%.*s'; there are only A and B", SHOWN, name);
    f->current = *name - 'A';
    if (f->gather.parts[f->current].is_given)
        return fault_set(why, ERR_BODY, "the form has the part %c twice", 'A' + f->current);
    f->state = PART_START;
    return ERR_OK;
}

static enum err form_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why)
{
    struct form_intake *f = ctx;
    enum err            e = is_first ? open_part(f, part, why) : ERR_OK;
    struct fault        inner;

    f->total += len;
    if (!e && f->gather.limits.upload_max && f->total > f->gather.limits.upload_max)
        e = fault_set(why, ERR_TOO_LARGE, "the form has more than %llu bytes, which is the limit",
                      (ull)f->gather.limits.upload_max);
    if (e || !len)
        return e;
    return read_part(f, bytes, len, &inner) ? of_part(f, &inner, why) : ERR_OK;
}

static enum err form_each_blob(void *ctx, void (*fn)(void *ctx, const char *name, size_t len), void *fn_ctx,
                               struct fault *why)
{
    struct form_intake *f = ctx;
    enum err            e = close_part(f, why);

    if (!e)
        gather_each_blob(&f->gather, fn, fn_ctx);
    return e;
}

static enum err form_end(void *ctx, struct args *args, struct taken *out, struct fault *why)
{
    struct form_intake *f = ctx;
    enum err            e = close_part(f, why);

    for (int i = 0; i < OPERANDS && !e; i++)
        if (!f->gather.parts[i].is_given)
            e = fault_set(why, ERR_BODY, "the form has no part %c", 'A' + i);
    if (!e)
        e = margins_check_used(&f->margins, f->is_table, why);
    if (!e)
        e = gather_finish(&f->gather, args, out, why);
    form_abort(f);
    return e;
}

static const struct schema json_schemas[] = {
    {"Operands", "Two matrices. A must have as many columns as B has rows.",
     (const struct schema_field[]){
         {"A", "number[][]|BlobOperand|ObjectOperand|RandomOperand", "A list of rows, or a source of numbers."},
         {"B", "number[][]|BlobOperand|ObjectOperand|RandomOperand", "Like `A`."},
         {0}}},
    {"BlobOperand", "An uploaded NumPy file.", (const struct schema_field[]){{"blob", "text", "Its id."}, {0}}},
    {"ObjectOperand", "A NumPy file in a bucket.",
     (const struct schema_field[]){{"object", "text", "s3://BUCKET/KEY"}, {0}}},
    {"RandomOperand", "A random matrix, which the worker generates.",
     (const struct schema_field[]){{"random", "RandomMatrix", ""}, {0}}},
    {"RandomMatrix", "The same seed gives the same numbers.",
     (const struct schema_field[]){{"rows", "integer", ""}, {"cols", "integer", ""}, {"seed", "integer", ""}, {0}}},
    {0},
};

static const struct schema form_schemas[] = {
    {"OperandFiles", "Two matrices, one file each: .npy, .npz, a table or JSON.",
     (const struct schema_field[]){{"A?", "file", ""}, {"B?", "file", "Omit it if A is an .npz with both."}, {0}}},
    {0},
};

const struct intake matrix_intakes[] = {
    {"application/json", json_begin, json_feed, json_end, json_abort, json_schemas, json_each_blob, NULL},
    {"multipart/form-data", form_begin, form_feed, form_end, form_abort, form_schemas, form_each_blob,
     form_take_params},
    {0},
};
