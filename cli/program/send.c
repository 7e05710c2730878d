/* SPDX-License-Identifier: Apache-2.0 */
/* send.c - packs a program and uploads it. */
#include "cli/program/send.h"

#include <jansson.h>
#include <string.h>

#include "cli/client/fetch.h"
#include "cli/client/jobs.h"
#include "cli/program/pack.h"
#include "cli/query.h"
#include "common/sha256.h"

/* Checks whether the fleet has the program. The request also delays the program's expiry. */
static enum outcome check_stored(struct cli *cli, const char *id, bool *is_stored)
{
    struct transfer t;
    enum outcome    o;

    transfer_init(&t, "GET", "/programs/%s", id);
    o = http_do(cli->http, &t);
    *is_stored = o == EXIT_OK;
    if (o == EXIT_REFUSED && t.status == 404)
        o = EXIT_OK;
    if (o)
        complain("%s", t.reason);
    transfer_free(&t);
    return o;
}

static enum outcome upload(struct cli *cli, const struct buf *tar)
{
    struct transfer t;
    enum outcome    o;

    transfer_init(&t, "PUT", "/programs");
    t.content_type = "application/x-tar";
    t.body = tar->data;
    t.body_len = tar->len;
    o = fetch_shown(cli->http, &t, "sent", &t.sent, tar->len);
    if (o)
        complain("%s", t.reason);
    transfer_free(&t);
    return o;
}

const char **program_files_given(const struct line *line, int option)
{
    const char **with = xcalloc((size_t)line->given_count + 1, sizeof *with);

    for (int at = 0, count = 0; (with[count] = line_next(line, option, &at));)
        count++;
    return with;
}

enum outcome program_send_files(struct cli *cli, const struct sent_program *program, char id[SHA256_HEX_BYTES])
{
    struct buf     tar = {0}, notice = {0};
    struct fault   why;
    struct sha256 *sum;
    enum err       e = pack(program->with, program->skipped, &tar, &notice, &why);
    bool           is_stored = program->is_dry;
    enum outcome   o;

    if (notice.len)
        complain("%s", notice.data);
    buf_free(&notice);
    o = e ? give_up(e == ERR_IO ? EXIT_LOCAL : EXIT_USAGE, "%s", why.detail) : EXIT_OK;
    if (!o) {
        sum = sha256_new();
        sha256_add(sum, tar.data, tar.len);
        sha256_hex(sum, id);
        sha256_free(sum);
    }
    if (!o && !is_stored)
        o = check_stored(cli, id, &is_stored);
    if (!o && !is_stored)
        o = upload(cli, &tar);
    buf_free(&tar);
    return o;
}

enum outcome program_send(struct cli *cli, const struct sent_program *program, struct buf *target)
{
    char         id[SHA256_HEX_BYTES];
    bool         has_files = program->with && *program->with;
    enum outcome o = has_files ? program_send_files(cli, program, id) : EXIT_OK;

    if (o)
        return o;
    buf_text(target, "run");
    if (has_files)
        query_put(target, "program", id);
    if (program->environment)
        query_put(target, "env", program->environment);
    for (const char *const *argument = program->arguments; *argument; argument++)
        query_put(target, "arg", *argument);
    return EXIT_OK;
}
