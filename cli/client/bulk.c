/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.c - starts a bulk operation, waits for it and prints its counts. */
#include "cli/client/bulk.h"

#include <string.h>
#include <unistd.h>

#include "cli/query.h"

#define POLL_US 500000

static const char *refusal_of(const json_t *operation)
{
    const char *act = text_of(operation, "act");

    if (*text_of(operation, "reason"))
        return text_of(operation, "reason");
    if (!strcmp(act, "replace"))
        return "their input is gone, other jobs wait for them, another key sent them, or they are Python calls";
    return strcmp(act, "forget") ? "their input is no longer kept" : "other jobs or schedules still need them";
}

void bulk_print(const struct cli *cli, const json_t *operation, const char *done)
{
    long long jobs = count_of(operation, "jobs"), refused = count_of(operation, "refused");
    bool      is_dry = json_is_true(json_object_get(operation, "dry_run"));

    if (cli->is_json) {
        print_json(operation);
        return;
    }
    printf("%lld job%s%s %s\n", jobs, jobs == 1 ? "" : "s", is_dry ? " would be" : "", done);
    if (refused) {
        printf("%lld could not be: ", refused);
        print_line(refusal_of(operation));
    }
}

/* Polls an operation that the gateways continue in the background. Replaces *operation with its final state. */
static enum outcome wait_for_end(struct cli *cli, json_t **operation)
{
    enum outcome o = EXIT_OK;

    while (!o && !strcmp(text_of(*operation, "state"), "running")) {
        struct transfer t;

        usleep(POLL_US);
        transfer_init(&t, "GET", "/acts/%s", text_of(*operation, "id"));
        json_decref(*operation);
        o = call_json(cli, &t, operation);
    }
    return o;
}

enum outcome bulk_call(struct cli *cli, struct transfer *t, bool is_dry, json_t **operation)
{
    enum outcome o;

    if (is_dry)
        query_put(&t->path, "dry_run", "1");
    query_text(&t->path);
    o = call_json(cli, t, operation);
    return o ? o : wait_for_end(cli, operation);
}

static enum outcome run_operation(struct cli *cli, const struct bulk *what, struct buf *path)
{
    struct transfer t;
    json_t         *operation;
    enum outcome    o;

    transfer_init(&t, what->method, "%s", query_text(path));
    o = bulk_call(cli, &t, line_has(&cli->line, BULK_DRY_RUN), &operation);
    if (o)
        return o;
    bulk_print(cli, operation, what->done);
    json_decref(operation);
    return EXIT_OK;
}

enum outcome bulk_run(struct cli *cli, const struct bulk *what, job_fn *each, group_fn *each_group)
{
    struct buf   path = {0};
    int          conditions;
    enum outcome o;

    buf_text(&path, what->path);
    conditions = filter_put(&cli->line, &path);
    if (conditions && cli->line.operand_count)
        o = give_up(EXIT_USAGE, "give job ids or filter options, not both");
    else if (conditions)
        o = run_operation(cli, what, &path);
    else if (!cli->line.operand_count || line_has(&cli->line, BULK_DRY_RUN))
        o = give_up(EXIT_USAGE, "say which jobs: %sby options such as --state or --kind",
                    each ? "by their ids, or " : "");
    else
        o = for_each_id(cli, each, each_group);
    buf_free(&path);
    return o;
}
