/* SPDX-License-Identifier: Apache-2.0 */
/* why.c - millrace why ID...: what jobs wait for, or how they ended. */
#include <unistd.h>

#include "cli/client/diagnosis.h"
#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/client/jobs.h"

static enum outcome show(struct cli *cli, const char *id)
{
    json_t      *why;
    struct buf   line = {0};
    enum outcome o = job_call(cli, "GET", id, "/why", &why);

    if (o)
        return o;
    if (cli->line.operand_count > 1 && isatty(STDOUT_FILENO)) /* scripts compare the sentences */
        buf_printf(&line, "%s: ", text_of(why, "id"));
    buf_text(&line, text_of(why, "says"));
    if (*text_of(why, "until") && !*text_of(why, "broker"))
        buf_printf(&line, " It waits until %s.", text_of(why, "until"));
    buf_append(&line, "", 1);
    if (cli->is_json) {
        print_json(why);
    } else {
        print_line(line.data);
        if (json_object_get(why, "scaling"))
            print_line(text_of(json_object_get(why, "scaling"), "says"));
        print_error_output(stdout, json_object_get(why, "error"), OUTPUT_INDENT);
        if (json_object_get(why, "handed_back"))
            print_line(text_of(json_object_get(why, "handed_back"), "says"));
    }
    buf_free(&line);
    json_decref(why);
    return EXIT_OK;
}

static enum outcome show_group(struct cli *cli, const json_t *group)
{
    enum outcome o = group_show(cli, group);

    if (!o && !cli->is_json)
        diagnose_waiting(cli, group);
    return o;
}

static enum outcome run(struct cli *cli) { return for_each_id(cli, show, show_group); }

const struct verb verb_why = {
    .name = "why",
    .operands = "ID...",
    .summary = "Explain what jobs wait for, or how they ended",
    .examples = "millrace why fits\n",
    .text = "For a queued job, shows how many jobs are ahead of it, when it should start, and how many workers\n"
            "its kind or pool needs. For a group, shows the same as `millrace status`, and why its jobs wait.\n",
    .operands_min = 1,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
