/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.c - see the header. */
#include "cli/client/bulk.h"

#include <string.h>
#include <unistd.h>

#include "cli/query.h"

#define LOOK_US 500000 /* between two looks at what the gateways go on with */

static void print_act(const json_t *act, const char *done)
{
    long long jobs = count_of(act, "jobs"), refused = count_of(act, "refused");
    bool      is_dry = json_is_true(json_object_get(act, "dry_run"));

    printf("%lld job%s%s %s\n", jobs, jobs == 1 ? "" : "s", is_dry ? " would be" : "", done);
    if (refused)
        printf("%lld could not be: %s\n", refused,
               strcmp(text_of(act, "act"), "forget") ? "their input is no longer kept"
                                                     : "other jobs or schedules still need them");
}

/* What takes long the gateways go on with: waits for its end. *act: replaced by what it is then. */
static enum outcome wait_act(struct cli *cli, json_t **act)
{
    enum outcome o = EXIT_OK;

    while (!o && !strcmp(text_of(*act, "state"), "running")) {
        struct transfer t;

        usleep(LOOK_US);
        transfer_init(&t, "GET", "/acts/%s", text_of(*act, "id"));
        json_decref(*act);
        o = call_json(cli, &t, act);
    }
    return o;
}

static enum outcome act_on_all(struct cli *cli, const struct bulk *what, struct buf *path)
{
    struct transfer t;
    json_t         *act;
    enum outcome    o;

    if (line_has(&cli->line, BULK_DRY_RUN))
        query_put(path, "dry_run", "1");
    transfer_init(&t, what->method, "%.*s", (int)path->len, path->data);
    o = call_json(cli, &t, &act);
    if (!o)
        o = wait_act(cli, &act);
    if (o)
        return o;
    if (cli->is_json)
        print_json(act);
    else
        print_act(act, what->done);
    json_decref(act);
    return EXIT_OK;
}

enum outcome bulk_run(struct cli *cli, const struct bulk *what, enum outcome (*each)(struct cli *cli, const char *id))
{
    struct buf   path = {0};
    int          conditions;
    enum outcome o;

    buf_text(&path, what->path);
    conditions = filter_put(&cli->line, &path);
    if (conditions && cli->line.operand_count)
        o = give_up(EXIT_USAGE, "ids, or options that say which jobs; not both");
    else if (conditions)
        o = act_on_all(cli, what, &path);
    else if (!cli->line.operand_count || line_has(&cli->line, BULK_DRY_RUN))
        o = give_up(EXIT_USAGE, "say which jobs: %sby options such as --state or --kind",
                    each ? "by their ids, or " : "");
    else
        o = for_each_operand(cli, 0, each);
    buf_free(&path);
    return o;
}
