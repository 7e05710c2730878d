/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - a line of a group's results becomes bytes on standard output, a file, or a row of a table. */
#include "cli/results/output.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/job_objects.h"
#include "cli/replace.h"
#include "common/base64.h"
#include "common/text.h"

#define CELL_MAX (8 << 20) /* bytes; a result is held in memory to make a cell of it */

enum outcome output_read_options(struct cli *cli, struct output_options *out)
{
    struct stat st;

    *out = (struct output_options){line_text(&cli->line, OUTPUT_FOLDER, NULL), line_has(&cli->line, OUTPUT_CSV)};
    if (out->is_csv && cli->is_json)
        return give_up(EXIT_USAGE, "give --csv or --json, not both");
    if (is_object(out->folder))
        return give_up(EXIT_USAGE, "--out takes a local folder; jobs write into a bucket with `millrace map`, or with "
                                   "`millrace submit --out s3://BUCKET/{index}`");
    if (!out->folder || mkdir(out->folder, 0777) == 0)
        return EXIT_OK;
    if (errno != EEXIST || stat(out->folder, &st))
        return give_up(EXIT_LOCAL, "%s: %s", out->folder, strerror(errno));
    if (!S_ISDIR(st.st_mode))
        return give_up(EXIT_LOCAL, "%s is not a folder; to get one file, redirect the output with >", out->folder);
    return EXIT_OK;
}

void output_init(struct output *out, struct cli *cli, const struct output_options *options, int64_t count)
{
    *out = (struct output){.cli = cli, .options = *options, .digits = snprintf(NULL, 0, "%lld", (long long)count)};
}

void output_fini(struct output *out)
{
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

static bool is_number(const char *text)
{
    char *end;

    (void)strtod(text, &end);
    return end > text && !*end && !strpbrk(text, "xXiInN");
}

/* A spreadsheet would run text that starts like a formula. An apostrophe before it keeps it text. */
static void put_cell(struct buf *row, const char *text)
{
    char first = text[strspn(text, " \n")];
    bool is_formula = first && strchr("=+-@\t\r", first) && !is_number(text);
    bool is_quoted = is_formula || strpbrk(text, ",;\"\t\r\n");

    buf_text(row, is_quoted ? "\"" : "");
    buf_text(row, is_formula ? "'" : "");
    for (; *text; text++)
        buf_append(row, *text == '"' ? "\"\"" : text, *text == '"' ? 2 : 1);
    buf_text(row, is_quoted ? "\"," : ",");
}

static void put_value(struct buf *row, const json_t *value)
{
    char *dumped =
        value && !json_is_string(value) ? json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15)) : NULL;

    put_cell(row, dumped ? dumped : value ? json_string_value(value) : "");
    free(dumped);
}

static void end_row(struct buf *row)
{
    row->data[row->len - 1] = '\n';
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
    end_row(&out->row);
    buf_free(&name);
}

static void print_row(struct output *out, const json_t *line, const char *result)
{
    json_t     *values = values_of(line);
    const char *problem = output_problem(line);

    if (!out->columns) {
        out->columns = json_incref(values);
        print_header(out);
    }
    for (void *at = json_object_iter(out->columns); at; at = json_object_iter_next(out->columns, at))
        put_value(&out->row, json_object_get(values, json_object_iter_key(at)));
    put_cell(&out->row, text_of(line, "state"));
    put_cell(&out->row, result);
    put_cell(&out->row, problem ? problem : "");
    end_row(&out->row);
    json_decref(values);
}

static bool is_text(const struct buf *bytes)
{
    size_t at = 0, len;

    while (at < bytes->len && bytes->data[at] && (len = text_character(bytes->data + at, bytes->len - at)))
        at += len;
    return at == bytes->len;
}

static enum outcome download(struct output *out, const char *id)
{
    struct transfer t;
    enum outcome    o;

    transfer_init(&t, "GET", "/jobs/%s/result", id);
    o = http_do(out->cli->http, &t);
    if (o)
        complain("%s (job %s)", t.reason, id);
    else
        buf_append(&out->result, t.answer.data, t.answer.len);
    transfer_free(&t);
    return o;
}

/* The cell is the result without its last line end, as $(..) would give it. */
static enum outcome write_row(struct output *out, const json_t *line)
{
    struct buf  *result = &out->result;
    int64_t      left_out = count_of(line, "bytes");
    enum outcome o = left_out && left_out <= CELL_MAX ? download(out, text_of(line, "id")) : EXIT_OK;

    if (o)
        return o;
    if (left_out > CELL_MAX || !is_text(result)) {
        out->binary++;
        result->len = 0;
    }
    result->len -= result->len && result->data[result->len - 1] == '\n';
    result->len -= result->len && result->data[result->len - 1] == '\r';
    buf_append(result, "", 1);
    print_row(out, line, result->data);
    return EXIT_OK;
}

/* ---- files ---- */

static enum outcome save(const struct buf *bytes, const char *path)
{
    struct buf part = {0};
    FILE      *file;
    int        error;

    buf_printf(&part, "%s.part-%d", path, (int)getpid());
    file = fopen(part.data, "wbe");
    error = !file || (bytes->len && !fwrite(bytes->data, bytes->len, 1, file)) ? errno : 0;
    if (file && fclose(file) && !error)
        error = errno;
    if (!error)
        error = replace_file(part.data, path);
    if (error)
        unlink(part.data);
    buf_free(&part);
    return error ? give_up(EXIT_LOCAL, "%s: %s", path, strerror(error)) : EXIT_OK;
}

static enum outcome write_file(struct output *out, int64_t number, const json_t *line)
{
    struct buf   path = {0};
    bool         has_result = !output_problem(line);
    enum outcome o = EXIT_OK;

    buf_printf(&path, "%s/%0*lld", out->options.folder, out->digits, (long long)number);
    if (count_of(line, "bytes"))
        o = job_result(out->cli, text_of(line, "id"), NULL, path.data);
    else if (has_result)
        o = save(&out->result, path.data);
    out->files += has_result;
    if (!o && out->options.is_csv)
        print_row(out, line, has_result ? path.data : "");
    buf_free(&path);
    return o;
}

void output_warn_of_others(const struct output *out)
{
    DIR    *folder = out->options.folder ? opendir(out->options.folder) : NULL;
    int64_t others = -out->files;

    if (!folder)
        return;
    for (const struct dirent *entry; (entry = readdir(folder));)
        others += !entry->d_name[strspn(entry->d_name, "0123456789")];
    closedir(folder);
    if (others > 0)
        complain("%lld of the numbered files in %s were there before, and are not these results; use an empty folder",
                 (long long)others, out->options.folder);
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
        print_line(job_written(line));
    return ferror(stdout) ? give_up(EXIT_LOCAL, "output: %s", strerror(errno)) : EXIT_OK;
}

enum outcome output_write(struct output *out, int64_t number, const json_t *line)
{
    enum outcome o = EXIT_OK;

    if (job_written(line))
        return write_address(out, line);
    out->result.len = 0;
    if (!base64_read(text_of(line, "base64"), &out->result))
        return give_up(EXIT_AWAY, "the gateway sent a damaged result (job %s)", text_of(line, "id"));
    out->bytes += (int64_t)out->result.len + count_of(line, "bytes");
    if (out->cli->is_json)
        print_json(line);
    if (out->options.folder)
        o = write_file(out, number, line);
    else if (out->options.is_csv)
        o = write_row(out, line);
    else if (!out->cli->is_json && count_of(line, "bytes"))
        o = job_result(out->cli, text_of(line, "id"), NULL, NULL);
    else if (!out->cli->is_json && out->result.len)
        fwrite(out->result.data, 1, out->result.len, stdout);
    return !o && ferror(stdout) ? give_up(EXIT_LOCAL, "output: %s", strerror(errno)) : o;
}
