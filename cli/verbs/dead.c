/* SPDX-License-Identifier: Apache-2.0 */
/* dead.c - millrace dead ls | replay ID...: messages that no worker could take for a job. */
#include <string.h>

#include "cli/client/calls.h"
#include "cli/client/listing.h"
#include "common/text.h"

static void put_kind(const json_t *message, struct buf *out)
{
    buf_text(out, text_of(message, "kind"));
    if (json_object_get(message, "jobs"))
        buf_printf(out, ", %zu jobs", json_array_size(json_object_get(message, "jobs")));
}

static const struct column columns[] = {
    {"ID", "id", cell_text},
    {"KIND", NULL, put_kind},
    {"REASON", "reason", cell_text},
    {"RECEIVED", "received", cell_time},
    {"BYTES", "bytes", cell_number},
    {0},
};

static void view(const struct line *line, const json_t *answer)
{
    (void)line;
    listing_table(columns, json_object_get(answer, "dead"));
    if (count_of(answer, "count") > (json_int_t)json_array_size(json_object_get(answer, "dead")))
        printf("of %lld dead messages\n", (long long)count_of(answer, "count"));
}

static enum outcome list(struct cli *cli) { return listing_show(cli, "/dead?limit=1000", view); }

/* What the gateway answers need not be looked at: 2xx is all that counts. */
static enum outcome replay(struct cli *cli, const char *id)
{
    struct transfer t;
    enum outcome    o;

    transfer_init_object(&t, "POST", "dead", id, "/replay");
    o = http_do(cli->http, &t);
    if (o) {
        complain("%s", t.reason);
    } else if (cli->is_json) {
        text_write_json(stdout, t.answer.data, strcspn(t.answer.data, "\r\n"));
        putchar('\n');
    } else {
        print_text(id);
        puts(" replayed");
    }
    transfer_free(&t);
    return o;
}

static enum outcome replay_all(struct cli *cli) { return for_each_operand(cli, 0, replay); }

static const struct verb subverbs[] = {
    {.name = "dead ls",
     .operands = "",
     .summary = "List the messages that no worker could run",
     .examples = "millrace dead ls\n",
     .run = list},
    {.name = "dead replay",
     .operands = "ID...",
     .summary = "Send messages to the queue of their kind once more, as they were",
     .examples = "millrace dead replay \"$id\"\n",
     .operands_min = 1,
     .operands_max = -1,
     .run = replay_all},
    {0},
};

const struct verb verb_dead = {
    .name = "dead",
    .operands = "ls|replay",
    .summary = "List messages that could not be run, or let them run again",
    .examples = "millrace dead ls\n",
    .subverbs = subverbs,
};
