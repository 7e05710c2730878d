/* SPDX-License-Identifier: Apache-2.0 */
/* counts.c - millrace counts: how many jobs match a filter, by state and by cause. */
#include "cli/client/filter.h"
#include "cli/client/listing.h"
#include "cli/query.h"

static const struct option options[] = {FILTER_ROWS, {0}};

static const struct column states[] = {
    {"pending", "pending", cell_number},
    {"in-progress", "in-progress", cell_number},
    {"retrying", "retrying", cell_number},
    {"completed", "completed", cell_number},
    {"failed", "failed", cell_number},
    {"cancelled", "cancelled", cell_number},
    {0},
};

static const struct column causes[] = {
    {"JOBS", "count", cell_number},
    {"CODE", "code", cell_text},
    {"EXAMPLE", "example", cell_text},
    {"CAUSE", "cause", cell_text},
    {0},
};

static void view(const struct line *line, const json_t *counts)
{
    long long raised = count_of(counts, "raised");

    (void)line;
    listing_fields(states, json_object_get(counts, "states"));
    if (json_array_size(json_object_get(counts, "causes"))) {
        putchar('\n');
        listing_table(causes, json_object_get(counts, "causes"));
    }
    if (raised)
        printf("\n%lld Python call%s raised an exception; `millrace ls --raised` lists the jobs.\n", raised,
               raised == 1 ? "" : "s");
    if (json_is_false(json_object_get(counts, "complete")))
        complain("counting took too long, so older jobs are missing; narrow it with --since or --group");
}

static enum outcome run(struct cli *cli)
{
    struct buf   path = {0};
    enum outcome o;

    buf_text(&path, "/jobs/counts");
    filter_put(&cli->line, &path);
    o = listing_show(cli, query_text(&path), view);
    buf_free(&path);
    return o;
}

const struct verb verb_counts = {
    .name = "counts",
    .operands = "",
    .summary = "Count jobs by state, and the failed ones by cause",
    .examples = "millrace counts --group fits\n",
    .text = "It counts the jobs that `millrace ls` lists with the same options.\n",
    .options = options,
    .run = run,
};
