/* SPDX-License-Identifier: Apache-2.0 */
/* logs.c - millrace logs ID: shows the output of a job's program. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/groups.h"
#include "cli/client/jobs.h"
#include "common/base64.h"
#include "common/text.h"

#define WAIT_SECONDS 30 /* of one long poll */
#define REPLACEMENT "\xef\xbf\xbd"

enum { FOLLOW_OPTION, ATTEMPT_OPTION, RAW_OPTION };

static const struct option options[] = {
    [FOLLOW_OPTION] = {"follow", 'f', OPTION_FLAG, NULL, "continue until the job has ended", 0, 0, NULL},
    [ATTEMPT_OPTION] = {"attempt", 'n', OPTION_COUNT, "N", "only what this attempt printed", 1, 1000000, NULL},
    [RAW_OPTION] = {"raw", 0, OPTION_FLAG, NULL, "write control characters to a terminal unchanged", 0, 0, NULL},
    {0},
};

struct reading {
    struct cli *cli;
    int64_t     wanted;  /* attempt to show; 0: all */
    int64_t     next;    /* offset of the next byte to read */
    int64_t     attempt; /* of the last piece; 0: none */
    bool        is_raw;
    bool        is_mid_line; /* the last line printed has no newline yet */
    bool        is_after_cr; /* the last character was a CR, shown as a newline */
    bool        has_warned;  /* the user knows that the worker sends no output */
    struct buf  bytes;       /* owned: not shown yet */
};

/* Prints text without control characters, except newlines and tabs. A CR becomes a newline, so a progress bar
 * becomes many lines. */
static void put_sanitized(struct reading *r, const char *text, size_t len)
{
    struct buf out = {0};

    while (len) {
        size_t count = text_character(text, len);

        if (*text == '\n' && r->is_after_cr)
            count = 1; /* the CR already ended the line */
        else if (*text == '\n' || *text == '\r')
            buf_append(&out, "\n", 1);
        else if (!count)
            buf_text(&out, REPLACEMENT);
        else
            buf_append(&out, text, count);
        if (count && *text != '\n' && *text != '\r' && *text != '\t')
            text_tame(out.data + out.len - count, count);
        r->is_after_cr = *text == '\r';
        count = count ? count : 1;
        text += count;
        len -= count;
    }
    fwrite(out.data ? out.data : "", 1, out.len, stdout);
    if (out.len)
        r->is_mid_line = out.data[out.len - 1] != '\n';
    buf_free(&out);
}

/* Prints the buffered bytes. Holds back an incomplete UTF-8 character unless is_last. */
static void show(struct reading *r, bool is_last)
{
    size_t held = is_last || r->is_raw ? 0 : text_unfinished(r->bytes.data, r->bytes.len);
    size_t len = r->bytes.len - held;

    if (r->is_raw)
        fwrite(r->bytes.data ? r->bytes.data : "", 1, len, stdout);
    else
        put_sanitized(r, r->bytes.data, len);
    if (held)
        memmove(r->bytes.data, r->bytes.data + len, held);
    r->bytes.len = held;
}

/* Writes a note to stderr, because stdout carries only the program's output. */
static void note(struct reading *r, const char *what, int64_t number)
{
    show(r, true);
    if (r->is_mid_line)
        putchar('\n');
    r->is_mid_line = false;
    fflush(stdout);
    complain("%s %" PRId64, what, number);
}

static enum outcome show_piece(struct reading *r, const json_t *piece)
{
    int64_t attempt = count_of(piece, "attempt"), at = count_of(piece, "at");
    size_t  before;

    if (r->wanted && attempt != r->wanted)
        return EXIT_OK;
    if (!r->wanted && at > r->next)
        note(r, "bytes that are missing here:", at - r->next);
    if (!r->wanted && attempt != r->attempt && (r->attempt || attempt > 1))
        note(r, "attempt", attempt);
    before = r->bytes.len;
    if (!base64_read(text_of(piece, "base64"), &r->bytes))
        return give_up(EXIT_AWAY, "the gateway sent output that is not valid base64");
    r->attempt = attempt;
    r->next = at + (int64_t)(r->bytes.len - before);
    show(r, false);
    return EXIT_OK;
}

static enum outcome show_answer(struct reading *r, const json_t *answer)
{
    const json_t *piece;
    size_t        i;
    enum outcome  o = EXIT_OK;

    if (json_is_false(json_object_get(answer, "live")) && !r->has_warned) {
        complain("the job's worker sends no output: it has MILLRACE_OUTPUT_MAX=0");
        r->has_warned = true;
    }
    json_array_foreach(json_object_get(answer, "pieces"), i, piece)
    {
        if (o == EXIT_OK)
            o = show_piece(r, piece);
    }
    r->next = count_of(answer, "next");
    fflush(stdout);
    return ferror(stdout) ? EXIT_LOCAL : o;
}

static enum outcome read_output(struct reading *r, const char *id, bool is_following)
{
    for (;;) {
        json_t      *answer;
        char         suffix[96];
        bool         is_over;
        enum outcome o;

        snprintf(suffix, sizeof suffix, "/output?encoding=base64&after=%" PRId64 "&wait=%d", r->next,
                 is_following ? WAIT_SECONDS : 0);
        o = job_call_json(r->cli, id, suffix, &answer);
        if (o)
            return o;
        o = r->cli->is_json ? EXIT_OK : show_answer(r, answer);
        if (r->cli->is_json) {
            print_json(answer);
            r->next = count_of(answer, "next");
        }
        is_over = json_is_true(json_object_get(answer, "ended")) ||
                  (!is_following && !json_array_size(json_object_get(answer, "pieces")));
        json_decref(answer);
        if (o || is_over)
            return o;
    }
}

static enum outcome show_job(struct cli *cli, const char *id)
{
    const struct line *line = &cli->line;
    struct reading     r = {.cli = cli,
                            .wanted = line_count(line, ATTEMPT_OPTION, 0),
                            .is_raw = line_has(line, RAW_OPTION) || !isatty(STDOUT_FILENO)};
    enum outcome       o = read_output(&r, id, line_has(line, FOLLOW_OPTION));

    show(&r, true);
    if (r.is_mid_line)
        putchar('\n'); /* before the shell's prompt */
    buf_free(&r.bytes);
    return o;
}

/* A group has too many outputs to show them all. The one that somebody looks for is that of a failure. */
static enum outcome show_group(struct cli *cli, const json_t *group)
{
    const json_t *jobs = json_object_get(group, "jobs");
    const char   *state = count_of(jobs, "failed") ? "failed" : count_of(jobs, "in-progress") ? "in-progress" : "";
    json_t       *job;
    enum outcome  o = group_newest_job(cli, group, state, &job);

    if (!o && !job)
        o = give_up(EXIT_REFUSED, "%s has no job whose output could be shown", group_title(group));
    if (!o) {
        complain("job %s, %s%s%s; `millrace ls --group %s` lists the others", text_of(job, "id"), text_of(job, "state"),
                 *text_of(job, "label") ? ", " : "", text_of(job, "label"), group_title(group));
        o = show_job(cli, text_of(job, "id"));
    }
    json_decref(job);
    return o;
}

static enum outcome run(struct cli *cli)
{
    if (line_has(&cli->line, FOLLOW_OPTION))
        patience_await(&cli->patience, "the output of %s", cli->line.operands[0]);
    return for_each_id(cli, show_job, show_group);
}

const struct verb verb_logs = {
    .name = "logs",
    .operands = "ID",
    .summary = "Show what the program of a job prints",
    .examples = "millrace logs --follow fits\n",
    .text = "Shows the standard output and standard error of a command, while it runs or afterwards. On a terminal,\n"
            "control characters appear as \"?\". New attempts and gaps are reported on standard error. The exit\n"
            "status tells whether the output could be read, not how the job ended.\n"
            "For the name or id of a group, it shows one job: a failed one, else a running one, else the last.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .completes = OPERAND_JOB,
    .run = run,
};
