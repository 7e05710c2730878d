/* SPDX-License-Identifier: Apache-2.0 */
/* logs.c - millrace logs ID: what the program of a job prints. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/jobs.h"
#include "common/base64.h"
#include "common/text.h"

#define WAIT_SECONDS 30 /* of one long poll */
#define REPLACEMENT "\xef\xbf\xbd"

enum { FOLLOW_OPTION, ATTEMPT_OPTION, RAW_OPTION };

static const struct option options[] = {
    [FOLLOW_OPTION] = {"follow", 'f', OPTION_FLAG, NULL, "go on until the job has ended", 0, 0, NULL},
    [ATTEMPT_OPTION] = {"attempt", 'n', OPTION_COUNT, "N", "only what this attempt printed", 1, 1000000, NULL},
    [RAW_OPTION] = {"raw", 0, OPTION_FLAG, NULL, "the bytes as they are, also on a terminal, which they may control", 0,
                    0, NULL},
    {0},
};

struct reading {
    struct cli *cli;
    int64_t     wanted;  /* attempt; 0: all */
    int64_t     next;    /* position behind what was read */
    int64_t     attempt; /* of the last piece; 0: none */
    bool        is_raw;
    bool        is_mid;    /* in the middle of a line */
    bool        is_return; /* behind a carriage return, which was shown as the end of a line */
    bool        is_told;   /* that the worker shows nothing */
    struct buf  bytes;     /* owned: not shown yet */
};

/* ---- showing ---------------------------------------------------------------------- */

/* Lines and tabs stay; a terminal gets nothing else that moves its cursor. A line that is written over and over, as a
 * progress bar is, becomes many. */
static void put_tame(struct reading *r, const char *text, size_t len)
{
    struct buf out = {0};

    while (len) {
        size_t count = text_character(text, len);

        if (*text == '\n' && r->is_return)
            count = 1; /* it was shown */
        else if (*text == '\n' || *text == '\r')
            buf_append(&out, "\n", 1);
        else if (!count)
            buf_text(&out, REPLACEMENT);
        else
            buf_append(&out, text, count);
        if (count && *text != '\n' && *text != '\r' && *text != '\t')
            text_tame(out.data + out.len - count, count);
        r->is_return = *text == '\r';
        count = count ? count : 1;
        text += count;
        len -= count;
    }
    fwrite(out.data ? out.data : "", 1, out.len, stdout);
    if (out.len)
        r->is_mid = out.data[out.len - 1] != '\n';
    buf_free(&out);
}

/* What has come; is_last: also the beginning of a character whose rest will not follow. */
static void show(struct reading *r, bool is_last)
{
    size_t held = is_last || r->is_raw ? 0 : text_unfinished(r->bytes.data, r->bytes.len);
    size_t len = r->bytes.len - held;

    if (r->is_raw)
        fwrite(r->bytes.data ? r->bytes.data : "", 1, len, stdout);
    else
        put_tame(r, r->bytes.data, len);
    if (held)
        memmove(r->bytes.data, r->bytes.data + len, held);
    r->bytes.len = held;
}

/* To stderr: stdout has what the program printed and nothing else. */
static void note(struct reading *r, const char *what, int64_t number)
{
    show(r, true);
    if (r->is_mid)
        putchar('\n');
    r->is_mid = false;
    fflush(stdout);
    complain("%s %" PRId64, what, number);
}

static enum outcome take_piece(struct reading *r, const json_t *piece)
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
        return give_up(EXIT_AWAY, "the gateway answered with something that is no output");
    r->attempt = attempt;
    r->next = at + (int64_t)(r->bytes.len - before);
    show(r, false);
    return EXIT_OK;
}

/* ---- the call ------------------------------------------------------------------------ */

static enum outcome take_answer(struct reading *r, const json_t *answer)
{
    const json_t *piece;
    size_t        i;
    enum outcome  o = EXIT_OK;

    if (json_is_false(json_object_get(answer, "live")) && !r->is_told) {
        complain("the worker that runs the job shows no output: it is of an older release, or MILLRACE_OUTPUT_MAX is 0 "
                 "there");
        r->is_told = true;
    }
    json_array_foreach(json_object_get(answer, "pieces"), i, piece)
    {
        if (o == EXIT_OK)
            o = take_piece(r, piece);
    }
    r->next = count_of(answer, "next");
    fflush(stdout);
    return ferror(stdout) ? EXIT_LOCAL : o;
}

static enum outcome read_on(struct reading *r, const char *id, bool is_following)
{
    for (;;) {
        json_t      *answer;
        char         behind[96];
        bool         is_over;
        enum outcome o;

        snprintf(behind, sizeof behind, "/output?encoding=base64&after=%" PRId64 "&wait=%d", r->next,
                 is_following ? WAIT_SECONDS : 0);
        o = job_call_json(r->cli, id, behind, &answer);
        if (o)
            return o;
        o = r->cli->is_json ? EXIT_OK : take_answer(r, answer);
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

static enum outcome run(struct cli *cli)
{
    const struct line *line = &cli->line;
    struct reading     r = {.cli = cli,
                            .wanted = line_count(line, ATTEMPT_OPTION, 0),
                            .is_raw = line_has(line, RAW_OPTION) || !isatty(STDOUT_FILENO)};
    enum outcome       o = read_on(&r, line->operands[0], line_has(line, FOLLOW_OPTION));

    show(&r, true);
    if (r.is_mid)
        putchar('\n'); /* the prompt of the shell follows */
    buf_free(&r.bytes);
    return o;
}

const struct verb verb_logs = {
    .name = "logs",
    .operands = "ID",
    .summary = "Show what the program of a job prints",
    .text =
        "It is standard output and standard error of a command, while it runs and after its end. On a terminal, "
        "control\n"
        "characters are shown as \"?\". Which attempt follows and what is missing is said on standard error. The exit\n"
        "status says whether the output could be read, not how the job ended.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .completes = OPERAND_JOB,
    .run = run,
};
