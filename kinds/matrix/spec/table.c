/* SPDX-License-Identifier: Apache-2.0 */
/* table.c - streaming parser for the rows of a table. */
#include "kinds/matrix/spec/table.h"

#include <math.h>
#include <string.h>

#include "kinds/matrix/spec/notation.h"

#define SHOWN 3 /* numbers that a refusal quotes */

static uint64_t skipped_by(const struct margin *m, int operand)
{
    return m->counts[operand] == MARGIN_AUTO ? 0 : (uint64_t)m->counts[operand];
}

void table_begin(struct table *t, struct gather *g, int operand, const struct margins *margins)
{
    *t = (struct table){.gather = g,
                        .operand = operand,
                        .preamble = {.margins = margins,
                                     .operand = operand,
                                     .header = skipped_by(&margins->header, operand),
                                     .labels = skipped_by(&margins->labels, operand)}};
    gather_open(g, operand);
}

void table_free(struct table *t)
{
    buf_free(&t->preamble.text);
    buf_free(&t->partial);
}

/* ---- fields ---- */

static enum err push(struct table *t, double value, const char *text, const char *end, struct fault *why)
{
    struct gathered *part = &t->gather->parts[t->operand];
    struct buf      *numbers = &part->numbers;

    if (t->numbers == gather_side_max(t->gather))
        return fault_set(why, ERR_TOO_LARGE, "row %llu of %c has more than %llu numbers, which is the limit",
                         (ull)t->line, 'A' + t->operand, (ull)t->numbers);
    if (numbers->cap - numbers->len < sizeof value) {
        enum err e = gather_room(t->gather, t->operand, why);

        if (e)
            return e;
    }
    if (exact_add(&part->exact, text, end, &value, 1))
        exact_read(&part->exact, text, end, value);
    memcpy(numbers->data + numbers->len, &value, sizeof value);
    numbers->len += sizeof value;
    t->numbers++;
    return ERR_OK;
}

/* R and pandas write an index for unnamed rows. Only the whole table shows whether it is index or data. */
static void track_numbering(struct table *t, double value)
{
    if (t->may_number_rows && !t->numbers) {
        t->first_number = t->rows ? t->first_number : value;
        t->may_number_rows =
            (t->first_number == 0 || t->first_number == 1) && value == t->first_number + (double)t->rows;
    }
}

/* [p, end): the field. [text, text_end): its number, with a decimal point. */
static void sample_field(struct table *t, double value, const char *p, const char *end, const char *text,
                         const char *text_end)
{
    size_t         len = (size_t)(end - p);
    struct sampled cell = {value, (int)(text_end - skip_digits(text + (*text == '-'), text_end)), QUOTES_NONE};

    if (memchr(p, '"', len))
        cell.quotes = t->dialect.separator == ',' && memchr(p, ',', len) ? QUOTES_NEEDED : QUOTES_TEXT;
    sample_put(&t->sample, (int)t->rows, (int)t->numbers, cell);
}

static void note_empty_field(struct table *t, const char *p, const char *end)
{
    t->empty.fields += t->dialect.separator != ' ';
    t->empty.blanks += t->dialect.separator == ' ' ? (uint64_t)(end - p) : 0;
    t->empty.has_text |= memchr(p, '"', (size_t)(end - p)) != NULL;
}

/* The start of a row or column, for a message. */
static void put_start(const struct series *s, struct buf *out)
{
    for (int i = 0; i < s->count && i < SHOWN; i++)
        buf_printf(out, "%s%.15g", i ? ", " : "", s->at[i].value);
    buf_text(out, s->count > SHOWN ? ", ..." : "");
}

static enum err refuse_names(const struct table *t, bool is_row, struct fault *why)
{
    const struct margins *margins = t->preamble.margins;
    const struct series   first = is_row ? sample_row(&t->sample, 0) : sample_column(&t->sample, 0);
    const uint64_t        place = is_row ? t->first_line : 1;
    struct buf            start = {0};

    put_start(&first, &start);
    fault_set(why, ERR_BODY, "%s %llu (%.*s) looks like the names of the %s", is_row ? "row" : "column", (ull)place,
              (int)start.len, start.data, is_row ? "columns" : "rows");
    buf_free(&start);
    return margin_ask(is_row ? &margins->header : &margins->labels, t->operand, place, why);
}

static enum err check_names(const struct table *t, struct fault *why)
{
    const struct margins *margins = t->preamble.margins;
    const bool has_corner = t->corner[0] == CELL_EMPTY || (t->corner[0] == CELL_WORD && t->corner[1] == CELL_NUMBER);
    const struct labels labels = {&t->sample, t->names, t->rows, has_corner};

    if (margins->header.counts[t->operand] == MARGIN_AUTO && labels_has_column_names(&labels, t->operand))
        return refuse_names(t, true, why);
    if (margins->labels.counts[t->operand] == MARGIN_AUTO &&
        ((t->may_number_rows && t->rows > 1) || labels_has_row_names(&labels)))
        return refuse_names(t, false, why);
    return ERR_OK;
}

/* True for a column such as 900, 1.250. A program that writes decimals gives 900.000 and 1.250, or 900 and 1.25. */
static bool has_points_from_1000(const struct sample *s)
{
    for (int col = 0; col < s->cols; col++) {
        double max_plain = 0;
        bool   has_final_zero = false;

        for (int row = 0; row < s->rows; row++) {
            const struct sampled *cell = &s->cells[row][col];

            if (cell->places)
                has_final_zero |= fmod(round(cell->value * 1000), 10) == 0;
            else
                max_plain = fmax(max_plain, fabs(cell->value));
        }
        if (has_final_zero && max_plain >= 10 && max_plain < 1000) /* people type 0 and 1 without their decimals */
            return true;
    }
    return false;
}

static enum err check_marks(const struct table *t, struct fault *why)
{
    const bool is_comma = t->dialect.decimal == ',';

    if (!t->dialect.decimal || t->dialect.is_decimal_sure)
        return ERR_OK;
    /* The usual decimal mark is the comma between semicolons, and the point elsewhere. */
    if (is_comma == (t->dialect.separator == ';') && (is_comma || !has_points_from_1000(&t->sample)))
        return ERR_OK;
    return fault_set(why, ERR_BODY,
                     "every %s has three digits after it, so it may be read in two ways; write numbers without "
                     "separators of thousands, or %s",
                     is_comma ? "comma" : "point", is_comma ? "decimals with a point" : "add a 0 to one decimal");
}

/* Spreadsheets pad a table with the same lines that pandas writes for missing values. */
static enum err refuse_missing_row(uint64_t line, struct fault *why)
{
    return fault_set(why, ERR_BODY, "row %llu has no numbers; fill in its missing values, or delete it", (ull)line);
}

/* Reports an empty row or field that is followed by data. */
static enum err refuse_gap(const struct table *t, struct fault *why)
{
    if (t->gap_line)
        return cell_refuse(CELL_EMPTY, "", "", t->gap_line, 1, why);
    return cell_refuse(CELL_EMPTY, "", "", t->line, t->gap, why);
}

static void skip_label(struct table *t, enum cell cell)
{
    if (t->fields == 1 && t->rows < 2)
        t->corner[t->rows] = cell;
    t->empty.has_text |= cell != CELL_EMPTY;
}

static enum err add_field(struct table *t, const char *p, const char *end, struct fault *why)
{
    char           space[CELL_MAX];
    const char    *text_end = NULL;
    double         value = 0;
    enum cell      cell = CELL_WORD;
    const bool     is_label = t->fields < t->preamble.labels && end - p <= CELL_MAX;
    struct dialect of_label = {.separator = t->dialect.separator}; /* its decimal mark does not count */

    if (end - p > CELL_MAX)
        end = p + CELL_MAX + 1; /* the same length however the text was split */
    else
        cell = cell_read(p, end, is_label ? &of_label : &t->dialect, space, &text_end, &value);
    if (cell == CELL_EMPTY)
        note_empty_field(t, p, end);
    if (cell == CELL_EMPTY && t->dialect.separator == ' ')
        return ERR_OK;
    t->fields++;
    if (is_label) {
        skip_label(t, cell);
        return ERR_OK;
    }
    if (cell == CELL_EMPTY) {
        t->gap = t->gap ? t->gap : t->fields;
        return ERR_OK;
    }
    if (t->gap_line || t->gap)
        return refuse_gap(t, why);
    if (cell != CELL_NUMBER)
        return cell_refuse(cell, p, end, t->line, t->fields, why);
    if (t->rows && t->numbers == t->cols && t->fields <= t->first_fields)
        return cell_refuse(CELL_EMPTY, "", "", t->first_line, t->fields, why);
    if (t->rows && t->numbers == t->cols)
        return fault_set(why, ERR_BODY, "row %llu, column %llu: the rows above have %llu column%s", (ull)t->line,
                         (ull)t->fields, (ull)(t->fields - 1), t->fields == 2 ? "" : "s");
    track_numbering(t, value);
    if (t->rows < SAMPLE_SIDE && t->numbers < SAMPLE_SIDE)
        sample_field(t, value, p, end, space, text_end);
    return push(t, value, space, text_end, why);
}

/* Ends a line. A blank one is remembered, because it is an error only if more numbers follow. */
static enum err end_line(struct table *t, struct fault *why)
{
    enum err e = ERR_OK;

    if (t->numbers && t->rows && t->numbers < t->cols) {
        e = cell_refuse(CELL_EMPTY, "", "", t->line, t->preamble.labels + t->numbers + 1, why);
    } else if (t->numbers) {
        t->first_line = t->rows ? t->first_line : t->line;
        t->first_fields = t->rows ? t->first_fields : t->fields;
        t->cols = t->numbers;
        t->rows++;
    } else if (empty_line_is_row(&t->empty, t->preamble.labels + t->cols)) {
        e = refuse_missing_row(t->line, why);
    } else if (t->preamble.labels + t->cols == 1 && !t->gap_line) {
        t->gap_line = t->line;
    }
    t->empty = (struct empty_line){0};
    t->fields = t->numbers = t->gap = 0;
    t->line++;
    if (!e && t->rows > gather_side_max(t->gather))
        e = fault_set(why, ERR_TOO_LARGE, "%c has more than %llu rows, which is the limit", 'A' + t->operand,
                      (ull)gather_side_max(t->gather));
    return e;
}

/* ---- pieces ---- */

/* Handles the field [p, end) and the separator or line end at `end`. */
static enum err add_terminated_field(struct table *t, const char *p, const char *end, struct fault *why)
{
    enum err e = add_field(t, p, end, why);

    t->is_after_cr = *end == '\r';
    return e || (*end != '\n' && *end != '\r') ? e : end_line(t, why);
}

/* Continues a field that an earlier piece started, and moves *at past the bytes consumed. */
static enum err resume_field(struct table *t, const char **at, const char *end, struct fault *why)
{
    size_t old_len = t->partial.len, space = CELL_MAX + 1 - old_len,
           len = (size_t)(end - *at) < space ? (size_t)(end - *at) : space;
    const char *partial_end, *stop;
    enum err    e;

    buf_append(&t->partial, *at, len);
    partial_end = t->partial.data + t->partial.len;
    stop = cell_end(t->partial.data, partial_end, t->dialect.separator);
    if (stop == partial_end) {
        *at += len;
        return t->partial.len <= CELL_MAX ? ERR_OK : add_field(t, t->partial.data, partial_end, why);
    }
    *at += (size_t)(stop - t->partial.data) + 1 - old_len;
    e = add_terminated_field(t, t->partial.data, stop, why);
    t->partial.len = 0;
    return e;
}

static enum err read_numbers(struct table *t, const char *p, const char *end, struct fault *why)
{
    enum err e = ERR_OK;

    while (p < end && !e) {
        const char *stop;

        if (t->partial.len) {
            e = resume_field(t, &p, end, why);
            continue;
        }
        if (t->is_after_cr && *p == '\n')
            p++;
        t->is_after_cr = false;
        stop = cell_end(p, end, t->dialect.separator);
        if (stop < end) {
            e = add_terminated_field(t, p, stop, why);
            p = stop + 1;
        } else {
            size_t len = (size_t)(end - p);

            if (len > CELL_MAX)
                return add_field(t, p, end, why);
            buf_append(&t->partial, p, len);
            p = end;
        }
    }
    return e;
}

/* Checks the preamble, then reads the buffered start of the first row. */
static enum err begin_numbers(struct table *t, bool is_found, struct fault *why)
{
    struct preamble *p = &t->preamble;
    struct evidence  evidence = {0};
    enum err         e = preamble_check(p, is_found, &evidence, why);

    if (e)
        return e;
    t->has_begun = true;
    t->may_number_rows = evidence.lacks_name;
    t->names = evidence.names;
    if (evidence.missing_row)
        return refuse_missing_row(evidence.missing_row, why);
    t->dialect = p->dialect;
    t->line = p->row;
    e = read_numbers(t, p->text.data + p->line, p->text.data + p->text.len, why);
    buf_free(&p->text);
    return e;
}

enum err table_feed(struct table *t, const char *text, size_t len, struct fault *why)
{
    bool     is_found;
    size_t   taken;
    enum err e;

    if (t->has_begun)
        return read_numbers(t, text, text + len, why);
    taken = preamble_take(&t->preamble, text, len, &is_found);
    if (!is_found && !preamble_is_full(&t->preamble))
        return ERR_OK;
    e = begin_numbers(t, is_found || preamble_end(&t->preamble), why);
    return e ? e : read_numbers(t, text + taken, text + len, why);
}

enum err table_end(struct table *t, struct fault *why)
{
    const char *newline = "\n";
    enum err    e = t->has_begun ? ERR_OK : begin_numbers(t, preamble_end(&t->preamble), why);

    if (!e)
        e = read_numbers(t, newline, newline + 1, why); /* the last line may lack its line end */
    if (!e && t->partial.len)                           /* an unclosed quote */
        e = cell_refuse(CELL_WORD, t->partial.data, t->partial.data + t->partial.len - 1, t->line, t->fields + 1, why);
    if (!e)
        e = check_marks(t, why);
    if (!e)
        e = check_names(t, why);
    if (!e)
        e = gather_shape(t->gather, t->operand, t->rows, t->cols, why);
    return e ? e : gather_close(t->gather, t->operand, why);
}
