/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.c - millrace accounts: what each sender has used in a month or on a day. */
#include "cli/client/listing.h"
#include "cli/query.h"

enum { PERIOD, SENDER };

static const struct option options[] = {
    [PERIOD] = {"period", 0, OPTION_TEXT, "DATE", "a month, 2027-01, or a day, 2027-01-31, in UTC (this month)", 0, 0,
                NULL},
    [SENDER] = {"sender", 0, OPTION_TEXT, "NAME", "only the key of this name, and each day of its month", 0, 0, NULL},
    {0},
};

/* clang-format off */
#define USAGE_COLUMNS \
    {"JOBS", "jobs", cell_number}, {"CPU SECONDS", "cpu_seconds", cell_number}, \
    {"INPUT BYTES", "input_bytes", cell_number}, {"RESULT BYTES", "result_bytes", cell_number}, \
    {"SLOT SECONDS", "slot_seconds", cell_number}
/* clang-format on */

static const struct column senders[] = {{"SENDER", "sender", cell_text}, USAGE_COLUMNS, {0}};
static const struct column days[] = {{"DAY", "day", cell_text}, USAGE_COLUMNS, {0}};

static void view(const struct line *line, const json_t *answer)
{
    (void)line;
    print_line(text_of(answer, "period"));
    listing_table(senders, json_object_get(answer, "accounts"));
    if (json_array_size(json_object_get(answer, "days"))) {
        putchar('\n');
        listing_table(days, json_object_get(answer, "days"));
    }
}

static enum outcome run(struct cli *cli)
{
    struct buf   path = {0};
    enum outcome o;

    buf_text(&path, "/accounts");
    for (int i = 0; options[i].name; i++)
        if (line_has(&cli->line, i))
            query_put(&path, options[i].name, line_text(&cli->line, i, NULL));
    o = listing_show(cli, query_text(&path), view);
    buf_free(&path);
    return o;
}

const struct verb verb_accounts = {
    .name = "accounts",
    .operands = "",
    .summary = "Show the jobs, CPU time, slot time and bytes that each sender has used",
    .examples = "millrace accounts --period 2027-01\n",
    .text = "A key with the role submit sees only its own account. Jobs without a sender are not counted.\n",
    .options = options,
    .run = run,
};
