/* SPDX-License-Identifier: Apache-2.0 */
/* single.c - a job of a sweep gets the same file names here as from `results`. */
#include "cli/results/single.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/job_objects.h"
#include "cli/durable.h"
#include "cli/results/remarks.h"
#include "cli/results/writer.h"

enum outcome single_check(const char *collect, const char *file)
{
    if (collect && is_object(file))
        return give_up(EXIT_USAGE, "with --collect the result cannot go into a bucket; give --out a local file");
    return unpack_check(collect, NULL);
}

void single_explain_failure(const json_t *record, const char *collect)
{
    struct restarts restarts = {0};

    if (!strcmp(text_of(record, "state"), "failed"))
        restarts_add(&restarts, record);
    restarts_end(&restarts, NULL);
    if (collect && !strcmp(text_of(record, "state"), "failed"))
        (void)remarks_explain_failure(record);
}

static enum outcome deliver_archive(struct unpack *u, const json_t *record, int64_t number, const char *file)
{
    char          real[PATH_MAX];
    struct writer writer;
    mode_t        mask = writer_protect(file, record);
    enum outcome  o;

    writer_open(&writer, file && realpath(file, real) ? real : file, NULL); /* a link stays, as in fetch_into */
    umask(mask);
    o = writer_close(&writer, unpack_job(u, record, number, NULL, &(struct sink){writer_take, &writer}));
    fflush(stdout);
    if (!file)
        durable_add(NULL);
    if (o && u->pattern) {
        char *option = unpack_option(u->pattern);

        complain("files may be missing; `millrace result %s%s` tries again", text_of(record, "id"), option);
        free(option);
    }
    return o;
}

static enum outcome deliver_plain(struct cli *cli, const json_t *record, const char *accept, const char *file)
{
    mode_t       mask = writer_protect(file, record);
    enum outcome o = job_deliver(cli, record, accept, file);

    umask(mask);
    return o;
}

enum outcome single_deliver(struct cli *cli, const json_t *record, const char *accept, const char *file,
                            const char *collect)
{
    const char    *id = text_of(record, "id");
    int64_t        index = count_of(record, "index"), number = index ? index : 1;
    struct remarks remarks = {.patience = &cli->patience, .remedy = REMEDY_FOR_JOB};
    struct unpack  unpack;
    enum outcome   o;

    unpack_init(&unpack, cli, collect, index ? text_or(record, "group", id) : id, "");
    o = unpack_is_archive(record) ? deliver_archive(&unpack, record, number, file)
                                  : deliver_plain(cli, record, accept, file);
    if (!o)
        o = unpack_kept(&unpack, record, number);
    remarks_add(&remarks, record);
    remarks_end(&remarks, NULL);
    if (!o)
        o = unpack_conclude(&unpack, 1, "result", id);
    unpack_fini(&unpack);
    return !o && remarks.has_lost ? EXIT_JOB : o;
}
