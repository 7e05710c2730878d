/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - a line of a group's results becomes bytes on standard output, a file, or a row of a table. */
#include "cli/results/output.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/job_objects.h"
#include "cli/results/writer.h"
#include "common/base64.h"
#include "common/sys/paths.h"
#include "common/text.h"

#define CELL_MAX (8 << 20) /* bytes; a result is held in memory to make a cell of it */
#define BETWEEN_NUMBERS " \t\r\n,;"

enum outcome output_read_options(struct cli *cli, struct output_options *out)
{
    struct stat  st;
    enum outcome o;

    *out =
        (struct output_options){line_text(&cli->line, OUTPUT_FOLDER, NULL), line_text(&cli->line, OUTPUT_COLLECT, NULL),
                                line_has(&cli->line, OUTPUT_CSV), line_has(&cli->line, OUTPUT_TAG)};
    if (out->is_tagged && (out->folder || out->is_csv || cli->is_json))
        return give_up(EXIT_USAGE, "--tag marks printed lines; give it without --out, --csv and --json");
    if (out->is_csv && cli->is_json)
        return give_up(EXIT_USAGE, "give --csv or --json, not both");
    if (is_object(out->folder))
        return give_up(EXIT_USAGE, "--out takes a local folder; jobs write into a bucket with `millrace map`, or with "
                                   "`millrace submit --out s3://BUCKET/{index}`");
    o = unpack_check(out->collect, NULL);
    if (o || !out->folder)
        return o;
    if (paths_ensure_folder(out->folder, 0777) || stat(out->folder, &st))
        return give_up(EXIT_LOCAL, "%s: %s", out->folder, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return give_up(EXIT_LOCAL, "%s is not a folder; to get one file, redirect the output with >", out->folder);
    return EXIT_OK;
}

void output_init(struct output *out, struct cli *cli, const struct output_options *options, const json_t *group,
                 int64_t count)
{
    *out = (struct output){.cli = cli, .options = *options, .group = json_deep_copy(group)};
    out->is_terminal = isatty(STDOUT_FILENO);
    numbered_init(&out->numbered, &cli->patience, options->folder, text_of(out->group, "description"), count);
    unpack_init(&out->unpack, cli, options->collect, text_of(out->group, "id"), text_of(out->group, "description"));
}

void output_fini(struct output *out)
{
    unpack_fini(&out->unpack);
    numbered_fini(&out->numbered);
    buf_free(&out->inlined);
    json_decref(out->group);
    json_decref(out->columns);
    buf_free(&out->result);
    buf_free(&out->row);
}

const char *output_problem(const json_t *line)
{
    const json_t *error = json_object_get(line, "error");

    if (json_object_get(line, "base64") || json_object_get(line, "bytes") || job_written(line))
        return NULL;
    if (error)
        return error_cause(error);
    if (*text_of(line, "detail"))
        return text_of(line, "detail");
    return strcmp(text_of(line, "state"), "completed") ? text_of(line, "state") : "its result was deleted";
}

/* ---- CSV ---- */

static const char *skip_real(const char *text)
{
    char *end;

    (void)strtod(text, &end);
    return end;
}

/* Also takes -inf, Fortran's -1.5D+03, -1+2j and -5%. Returns text if no number starts there. */
static const char *skip_number(const char *text)
{
    const char *end = skip_real(text), *imaginary;

    if (end == text)
        return text;
    if ((*end == 'D' || *end == 'd') && skip_real(end + 1) > end + 1)
        return skip_real(end + 1);
    imaginary = *end == '+' || *end == '-' ? skip_real(end) : end;
    return *imaginary == 'i' || *imaginary == 'j' ? imaginary + 1 : end + (*end == '%');
}

static bool has_only_numbers(const char *text)
{
    if (strchr(text, '(')) /* strtod takes nan(TEXT) */
        return false;
    for (const char *end; *text; text = end + strspn(end, BETWEEN_NUMBERS)) {
        end = skip_number(text);
        if (end == text || (*end && !strchr(BETWEEN_NUMBERS, *end)))
            return false;
    }
    return true;
}

static bool is_formula(const char *text)
{
    char first = text[strspn(text, " \n")];

    return first && strchr("=+-@\t\r", first) && !has_only_numbers(text);
}

/* A spreadsheet would run text that starts like a formula. An apostrophe before it keeps it text. */
static void put_cell(struct buf *row, const char *text)
{
    bool is_guarded = is_formula(text);
    bool is_quoted = is_guarded || strpbrk(text, ",;\"\t\r\n");

    buf_text(row, is_quoted ? "\"" : "");
    buf_text(row, is_guarded ? "'" : "");
    for (; *text; text++)
        buf_append(row, *text == '"' ? "\"\"" : text, *text == '"' ? 2 : 1);
    buf_text(row, is_quoted ? "\"," : ",");
}

/* value may be NULL. The result is owned. */
static char *value_text(const json_t *value)
{
    char *dumped =
        value && !json_is_string(value) ? json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) : NULL;

    return dumped ? dumped : xstrdup(json_is_string(value) ? json_string_value(value) : "");
}

static void put_value(struct buf *row, const json_t *value)
{
    char *text = value_text(value);

    put_cell(row, text);
    free(text);
}

/* A file or a pipe gets values and outputs unchanged, because they are data. */
static void end_row(struct output *out)
{
    struct buf *row = &out->row;

    row->data[row->len - 1] = '\n';
    if (out->is_terminal)
        text_tame_lines(row->data, row->len);
    fwrite(row->data, 1, row->len, stdout);
    row->len = 0;
}

/* The values that tell a job from the others. Owned. */
static json_t *values_of(const json_t *line)
{
    json_t *values = json_object_get(line, "values");

    return values ? json_incref(values)
                  : json_pack("{s:s, s:s}", "id", text_of(line, "id"), "label", text_of(line, "label"));
}

static void print_header(struct output *out)
{
    static const char *const own[] = {"state", "output", "error"};
    struct buf               name = {0};

    for (void *at = json_object_iter(out->columns); at; at = json_object_iter_next(out->columns, at))
        put_cell(&out->row, json_object_iter_key(at));
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        name.len = 0;
        buf_printf(&name, "%s", own[i]);
        while (json_object_get(out->columns, name.data)) /* the user's column keeps its name */
            buf_printf(&name, "_");
        put_cell(&out->row, name.data);
    }
    end_row(out);
    buf_free(&name);
}

static void print_row(struct output *out, const json_t *line, const char *result)
{
    json_t     *values = values_of(line);
    const char *problem = output_problem(line);
    char       *error = xstrdup(problem ? problem : "");

    if (!out->columns) {
        out->columns = json_incref(values);
        print_header(out);
    }
    for (void *at = json_object_iter(out->columns); at; at = json_object_iter_next(out->columns, at))
        put_value(&out->row, json_object_get(values, json_object_iter_key(at)));
    put_cell(&out->row, text_of(line, "state"));
    put_cell(&out->row, result);
    text_tame_lines(error, strlen(error));
    put_cell(&out->row, error);
    free(error);
    end_row(out);
    json_decref(values);
}

static bool is_text(const struct buf *bytes)
{
    size_t at = 0, len;

    while (at < bytes->len && bytes->data[at] && (len = text_character(bytes->data + at, bytes->len - at)))
        at += len;
    return at == bytes->len;
}

/* The cell is the result without its last line end, as $(..) would give it. size: of the whole result. */
static void print_result_row(struct output *out, const json_t *line, int64_t size)
{
    struct buf *result = &out->result;

    if (size > CELL_MAX || !is_text(result)) {
        out->binary++;
        result->len = 0;
    }
    result->len -= result->len && result->data[result->len - 1] == '\n';
    result->len -= result->len && result->data[result->len - 1] == '\r';
    buf_append(result, "", 1);
    out->guarded += is_formula(result->data);
    print_row(out, line, result->data);
}

/* ---- one result ---- */

/* Where the bytes of one result come from, and where they go. */
struct delivery {
    const struct buf *downloaded; /* the result that the line leaves out; or NULL */
    struct writer    *writer;     /* or NULL */
    struct buf       *kept;       /* gets them up to CELL_MAX; or NULL */
    struct sha256    *sum;        /* or NULL */
    int64_t           size;
};

static bool take(void *ctx, const char *bytes, size_t len)
{
    struct delivery *d = ctx;

    d->size += (int64_t)len;
    if (d->kept && len && d->size <= CELL_MAX)
        buf_append(d->kept, bytes, len);
    if (d->sum)
        sha256_add(d->sum, bytes, len);
    return !d->writer || writer_take(d->writer, bytes, len);
}

static enum outcome read_result(struct output *out, int64_t number, const json_t *line, struct delivery *d)
{
    struct sink       sink = {take, d};
    int64_t           left_out = d->downloaded ? 0 : count_of(line, "bytes");
    const struct buf *bytes = d->downloaded ? d->downloaded : &out->inlined;

    out->inlined.len = 0;
    if (!base64_read(text_of(line, "base64"), &out->inlined))
        return give_up(EXIT_AWAY, "the gateway sent a damaged result (job %s)", text_of(line, "id"));
    if (unpack_is_archive(line))
        return unpack_job(&out->unpack, line, number, left_out ? NULL : bytes, &sink);
    if (left_out && (d->writer || d->sum || (d->kept && left_out <= CELL_MAX)))
        return job_stream(out->cli, text_of(line, "id"), "/result", &sink);
    d->size = left_out;
    (void)take(d, bytes->data, bytes->len);
    return EXIT_OK;
}

/* Returns what --tag puts before a line (owned), or NULL. */
static char *tag_of(const struct output *out, const json_t *line)
{
    json_t    *values = json_object_get(line, "values");
    struct buf tag = {0};

    if (!out->options.is_tagged)
        return NULL;
    for (void *at = json_object_iter(values); at; at = json_object_iter_next(values, at)) {
        char *text = value_text(json_object_iter_value(at));

        buf_printf(&tag, "%s ", text);
        free(text);
    }
    if (!tag.len)
        buf_printf(&tag, "%s ", text_of(line, *text_of(line, "label") ? "label" : "id"));
    if (out->is_terminal)
        text_tame(tag.data, tag.len);
    tag.data[tag.len - 1] = '\t';
    return buf_detach(&tag);
}

/* path: NULL for standard output. */
static enum outcome write_result(struct output *out, int64_t number, const json_t *line, const char *path,
                                 struct delivery *d)
{
    struct writer writer;
    char         *tag = tag_of(out, line), *target;
    bool          is_plain = count_of(line, "bytes") && !tag && !unpack_is_archive(line);
    mode_t        mask = writer_protect(path, line);
    enum outcome  o;

    if (is_plain && !d->downloaded) { /* such a download can start again */
        d->size = count_of(line, "bytes");
        o = job_result(out->cli, text_of(line, "id"), NULL, path);
        umask(mask);
        return o;
    }
    target = is_plain && path ? realpath(path, NULL) : NULL; /* job_result also follows a link */
    writer_open(&writer, target ? target : path, tag);
    umask(mask);
    d->writer = &writer;
    o = writer_close(&writer, read_result(out, number, line, d));
    d->writer = NULL;
    free(target);
    free(tag);
    return o;
}

/* The ledger does not know a folder that was moved, or filled on another machine. */
static enum outcome accept_if_equal(struct output *out, int64_t number, const json_t *line, struct delivery *d)
{
    char         local[SHA256_HEX_BYTES], fetched[SHA256_HEX_BYTES];
    enum outcome o;

    d->sum = sha256_new();
    o = read_result(out, number, line, d);
    sha256_hex(d->sum, fetched);
    sha256_free(d->sum);
    d->sum = NULL;
    ledger_digest(out->numbered.path.data, local);
    return o || !strcmp(local, fetched) ? o : numbered_refuse(&out->numbered);
}

static enum outcome deliver(struct output *out, int64_t number, const json_t *line, struct delivery *d)
{
    enum outcome o;

    if (!out->options.folder)
        return out->options.is_csv || out->cli->is_json ? read_result(out, number, line, d)
                                                        : write_result(out, number, line, NULL, d);
    o = numbered_begin(&out->numbered, number, line);
    if (!o)
        o = out->numbered.is_taken ? accept_if_equal(out, number, line, d)
                                   : write_result(out, number, line, out->numbered.path.data, d);
    if (!o)
        numbered_end(&out->numbered);
    if (!o && !out->options.is_csv)
        numbered_check_index(&out->numbered, number, line);
    return o;
}

/* Prints the line with the ordinary result in place of the archive. */
static void print_unpacked_line(const struct output *out, const json_t *line, int64_t size)
{
    json_t    *copy = json_deep_copy(line);
    struct buf text = {0};

    json_object_del(copy, "content_type");
    json_object_del(copy, size > CELL_MAX ? "base64" : "bytes");
    if (size && size <= CELL_MAX)
        base64_put(&text, out->result.data, out->result.len);
    if (size > CELL_MAX)
        json_object_set_new(copy, "bytes", json_integer(size));
    else
        json_object_set_new(copy, "base64", json_stringn(text.len ? text.data : "", text.len));
    print_json(copy);
    json_decref(copy);
    buf_free(&text);
}

static void print_address(const struct output *out, const json_t *line)
{
    char *tag = tag_of(out, line);

    fputs(tag ? tag : "", stdout);
    print_line(job_written(line));
    free(tag);
}

static enum outcome write_address(struct output *out, const json_t *line)
{
    if (out->options.folder)
        return job_show_written(out->cli, line, out->options.folder);
    if (!out->objects++ && !out->cli->is_json)
        complain("results that are in a bucket are shown as their addresses");
    out->bytes += count_of(json_object_get(line, "written"), "size");
    if (out->cli->is_json)
        print_json(line);
    else if (out->options.is_csv)
        print_row(out, line, job_written(line));
    else
        print_address(out, line);
    return ferror(stdout) ? give_up(EXIT_LOCAL, "output: %s", strerror(errno)) : EXIT_OK;
}

int64_t output_download_bytes(const struct output *out, const json_t *line)
{
    /* Without --collect, an archive is read only up to its first file. */
    bool is_needed = unpack_is_archive(line) ? out->options.collect != NULL : out->options.folder || !out->cli->is_json;

    return is_needed ? count_of(line, "bytes") : 0;
}

enum outcome output_write(struct output *out, int64_t number, const json_t *line, const struct buf *downloaded)
{
    bool            has_result = !output_problem(line), is_cell = out->options.is_csv && !out->options.folder;
    bool            is_unpacked_line = out->cli->is_json && has_result && unpack_is_archive(line);
    struct delivery d = {.downloaded = downloaded, .kept = is_cell || is_unpacked_line ? &out->result : NULL};
    enum outcome    o = unpack_kept(&out->unpack, line, number);

    if (o)
        return o;
    if (job_written(line))
        return write_address(out, line);
    out->result.len = 0;
    o = has_result ? deliver(out, number, line, &d) : EXIT_OK;
    if (o)
        return o;
    out->bytes += d.size;
    if (is_unpacked_line)
        print_unpacked_line(out, line, d.size);
    else if (out->cli->is_json)
        print_json(line);
    else if (is_cell)
        print_result_row(out, line, d.size);
    else if (out->options.is_csv)
        print_row(out, line, has_result ? out->numbered.path.data : "");
    return ferror(stdout) ? give_up(EXIT_LOCAL, "output: %s", strerror(errno)) : EXIT_OK;
}

void output_advise(const struct output *out)
{
    numbered_report_stale(&out->numbered);
    if (out->binary)
        fprintf(stderr, "%lld results are too large or no UTF-8 text, so their cells are empty; add --out FOLDER.\n",
                (long long)out->binary);
    if (out->guarded)
        complain("an apostrophe was put before %lld of the outputs, which a spreadsheet would run as formulas; --tag, "
                 "--out and --json leave them unchanged",
                 (long long)out->guarded);
}
