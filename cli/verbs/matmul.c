/* SPDX-License-Identifier: Apache-2.0 */
/* matmul.c - millrace matmul A.npy B.csv -o C.npy: the product of two files, as a third. */
#include "cli/client/fetch.h"
#include "cli/client/job_objects.h"
#include "cli/client/jobs.h"
#include "cli/query.h"

enum { OUTPUT_OPTION, HEADER_OPTION, LABELS_OPTION };

static const struct option options[] = {
    [OUTPUT_OPTION] = {"out", 'o', OPTION_FILE, "FILE",
                       "the product, as CSV or TSV if it is called *.csv or *.tsv, else as .npy; needed", 0, 0, NULL},
    [HEADER_OPTION] = {"header", 0, OPTION_TEXT, "A,B",
                       "rows of names above each table, a number or auto, such as 1,0; default auto", 0, 0, NULL},
    [LABELS_OPTION] = {"labels", 0, OPTION_TEXT, "A,B", "columns of names at the left of each table, likewise", 0, 0,
                       NULL},
    {0},
};

static enum outcome submit_files(struct cli *cli, struct transfer *t, json_t **job)
{
    const char *const     *files = cli->line.operands;
    const struct form_part form[] = {{"A", files[0]}, {"B", files[1]}, {0}};

    t->form = form;
    return job_submit(cli, t, file_bytes(files[0]) + file_bytes(files[1]), job);
}

/* A form cannot name an object, so a file beside an object is uploaded as a blob. */
static enum outcome put_operand(struct cli *cli, const char *file, struct buf *body)
{
    struct transfer t;
    json_t         *blob = NULL;
    enum outcome    o = EXIT_OK;

    if (!is_object(file)) {
        transfer_init(&t, "PUT", "/blobs");
        job_set_input(&t, file);
        o = job_submit(cli, &t, file_bytes(file), &blob);
    }
    buf_text(body, blob ? "{\"blob\":" : "{\"object\":");
    buf_json(body, blob ? text_of(blob, "id") : file);
    buf_text(body, "}");
    json_decref(blob);
    return o;
}

static enum outcome submit_objects(struct cli *cli, struct transfer *t, json_t **job)
{
    struct buf   body = {0};
    enum outcome o = EXIT_OK;

    for (int i = 0; i < 2 && !o; i++) {
        buf_text(&body, i ? ",\"B\":" : "{\"A\":");
        o = put_operand(cli, cli->line.operands[i], &body);
    }
    buf_text(&body, "}");
    t->content_type = "application/json";
    t->body = body.data;
    t->body_len = body.len;
    if (o)
        transfer_free(t);
    else
        o = job_submit(cli, t, 0, job);
    buf_free(&body);
    return o;
}

static bool is_table(const char *file) { return file_is_called(file, ".csv") || file_is_called(file, ".tsv"); }

static enum outcome submit(struct cli *cli, const char *product, json_t **job)
{
    const char *const *files = cli->line.operands;
    bool               has_object = is_object(files[0]) || is_object(files[1]);
    struct transfer    t;

    if (is_object(product) && is_table(product))
        return give_up(EXIT_USAGE,
                       "a product in a bucket is a .npy file; name it so, or give a local file for a table");
    if (has_object && (is_table(files[0]) || is_table(files[1])))
        return give_up(EXIT_USAGE, "if an operand is an object, both must be .npy files");
    transfer_init(&t, "POST", "/matrix_multiplication");
    for (int i = HEADER_OPTION; i <= LABELS_OPTION; i++)
        if (line_has(&cli->line, i))
            query_put(&t.path, options[i].name, line_text(&cli->line, i, NULL));
    query_text(&t.path);
    job_set_output(&t, product);
    return has_object ? submit_objects(cli, &t, job) : submit_files(cli, &t, job);
}

static enum outcome finish(struct cli *cli, const char *id, const char *file)
{
    const char  *accept = accept_of(file);
    json_t      *record;
    enum outcome o = job_complete(cli, id, &record);

    if (o == EXIT_OK && !job_written(record))
        o = job_result(cli, id, accept ? accept : "application/x-npy", file);
    if (o == EXIT_OK && cli->is_json)
        print_json(record);
    json_decref(record);
    return o;
}

static enum outcome run(struct cli *cli)
{
    const char  *file = line_text(&cli->line, OUTPUT_OPTION, NULL);
    json_t      *job;
    enum outcome o;

    patience_await(&cli->patience, "the fleet to accept the job");
    if (!file)
        return give_up(EXIT_USAGE, "matmul needs -o FILE, where the product goes");
    o = submit(cli, file, &job);
    if (o)
        return o;
    o = finish(cli, text_of(job, "id"), file);
    json_decref(job);
    return o;
}

const struct verb verb_matmul = {
    .name = "matmul",
    .operands = "A B",
    .summary = "Multiply two matrices in NumPy files or tables",
    .examples = "millrace matmul A.npy B.npy --out C.npy\n"
                "millrace matmul years.csv weights.csv --header 1,0 --out C.csv\n",
    .text =
        "Each is a .npy file, or a table as CSV, TSV or text with a row in each line. Both are sent as they lie; the\n"
        "product is waited for and written to the file of -o, which appears when it is whole. With --json the job's\n"
        "record is printed. A, B and -o may each be s3://BUCKET/KEY, an object in the format .npy.\n"
        "A table whose first row or column looks like names is refused until --header or --labels says what it is.\n",
    .options = options,
    .operands_min = 2,
    .operands_max = 2,
    .completes = OPERAND_FILE,
    .run = run,
};
