/* SPDX-License-Identifier: Apache-2.0 */
/* pause.c - millrace pause KIND... and resume KIND...: stops or allows the start of jobs of a kind. */
#include "cli/client/jobs.h"
#include "cli/query.h"

static enum outcome change(struct cli *cli, const char *kind, const char *how)
{
    struct transfer t;
    struct buf      path = {0};
    json_t         *state;
    enum outcome    o;

    buf_text(&path, "/kinds/");
    query_escape(&path, kind);
    transfer_init(&t, "POST", "%.*s/%s", (int)path.len, path.data, how);
    buf_free(&path);
    o = call_json(cli, &t, &state);
    if (o)
        return o;
    if (cli->is_json)
        print_json(state);
    else if (*text_of(state, "paused"))
        printf("%s is paused since %s\n", text_of(state, "kind"), text_of(state, "paused"));
    else
        printf("%s runs\n", text_of(state, "kind"));
    json_decref(state);
    return EXIT_OK;
}

static enum outcome pause_kind(struct cli *cli, const char *kind) { return change(cli, kind, "pause"); }

static enum outcome resume_kind(struct cli *cli, const char *kind) { return change(cli, kind, "resume"); }

static enum outcome run_pause(struct cli *cli) { return for_each_operand(cli, 0, pause_kind); }

static enum outcome run_resume(struct cli *cli) { return for_each_operand(cli, 0, resume_kind); }

const struct verb verb_pause = {
    .name = "pause",
    .operands = "KIND...",
    .summary = "Stop starting jobs of a kind",
    .examples = "millrace pause run\n",
    .text = "Running jobs finish. New jobs are accepted, and wait until `millrace resume KIND`.\n",
    .operands_min = 1,
    .operands_max = -1,
    .run = run_pause,
};

const struct verb verb_resume = {
    .name = "resume",
    .operands = "KIND...",
    .summary = "Let jobs of a kind run again after a pause",
    .examples = "millrace resume run\n",
    .text = "",
    .operands_min = 1,
    .operands_max = -1,
    .run = run_resume,
};
