/* SPDX-License-Identifier: Apache-2.0 */
/* blob.c - millrace blob put|get|ls|rm: files that are uploaded once, for any number of jobs. */
#include <string.h>

#include "cli/client/calls.h"
#include "cli/client/fetch.h"
#include "cli/client/listing.h"
#include "cli/query.h"

enum { OUT };

static const struct option get_options[] = {
    [OUT] = {"out", 'o', OPTION_FILE, "FILE", "write it there, all of it or nothing (stdout)", 0, 0, NULL},
    {0},
};

/* An upload that is repeated may leave a second copy, which expires unused. */
static enum outcome put_file(struct cli *cli, const char *file)
{
    struct transfer t;
    json_t         *blob;
    enum outcome    o;

    transfer_init(&t, "PUT", "/blobs");
    t.body_file = strcmp(file, "-") ? file : "/dev/stdin";
    t.content_type = "application/octet-stream";
    o = job_submit(cli, &t, file_bytes(file), &blob);
    print_created(cli, blob);
    return o;
}

static enum outcome run_put(struct cli *cli) { return for_each_operand(cli, 0, put_file); }

static enum outcome run_get(struct cli *cli)
{
    const char     *file = line_text(&cli->line, OUT, "-");
    struct transfer t;
    enum outcome    o;

    if (!*cli->line.operands[0])
        return give_up(EXIT_USAGE, "the id is empty");
    transfer_init_object(&t, "GET", "blobs", cli->line.operands[0], "");
    o = fetch_into(cli->http, &t, strcmp(file, "-") ? file : NULL);
    if (o)
        complain("%s", t.reason);
    transfer_free(&t);
    return o;
}

static enum outcome run_ls(struct cli *cli)
{
    static const struct column columns[] = {{"ID", "id", cell_text}, {"BYTES", "size", cell_number}, {0}};
    struct buf                 path = {0};
    enum outcome               o;

    buf_text(&path, "/blobs");
    query_put(&path, "prefix", cli->line.operands[0]);
    o = listing_print(cli, &(struct listing){.member = "blobs", .columns = columns}, query_text(&path));
    buf_free(&path);
    return o;
}

static enum outcome delete_blob(struct cli *cli, const char *id)
{
    return call_delete(cli, "blobs", id, "", "deleted");
}

static enum outcome run_rm(struct cli *cli) { return for_each_operand(cli, 0, delete_blob); }

static const struct verb subverbs[] = {
    {.name = "blob put",
     .operands = "FILE...",
     .summary = "Upload files, and print the id of each",
     .examples = "millrace blob put data.bin\n",
     .text = "FILE may be - for stdin. `millrace submit --blob ID` makes a blob the input of a job.\n",
     .operands_min = 1,
     .operands_max = -1,
     .completes = OPERAND_FILE,
     .run = run_put},
    {.name = "blob get",
     .operands = "ID",
     .summary = "Download a blob",
     .examples = "millrace blob get --out data.bin \"$id\"\n",
     .options = get_options,
     .operands_min = 1,
     .operands_max = 1,
     .run = run_get},
    {.name = "blob ls",
     .operands = "ID",
     .summary = "Show the size of an upload, or of the blobs of a job",
     .examples = "millrace blob ls \"$id\"\n",
     .text = "It lists the blobs whose names begin with ID; the gateway has no list of all blobs. A key with the\n"
             "role submit may not list.\n",
     .operands_min = 1,
     .operands_max = 1,
     .run = run_ls},
    {.name = "blob rm",
     .operands = "ID...",
     .summary = "Delete blobs that no job or schedule needs",
     .examples = "millrace blob rm \"$id\"\n",
     .operands_min = 1,
     .operands_max = -1,
     .run = run_rm},
    {0},
};

const struct verb verb_blob = {
    .name = "blob",
    .operands = "put|get|ls|rm",
    .summary = "Upload a file once for many jobs; fetch or delete it",
    .examples = "millrace blob put data.bin\n",
    .subverbs = subverbs,
};
