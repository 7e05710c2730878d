/* SPDX-License-Identifier: Apache-2.0 */
/* program.c - sends the program of a run, and remembers where its files are. */
#include "cli/map/run/program.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/program/send.h"

#define OLD_PROGRAM "the program is used as it was sent before"
#define HOW_TO_SEND "add --with PATH to send changed files"

static char *join_sources(const char *const *with)
{
    char      *folder = *with ? getcwd(NULL, 0) : NULL;
    struct buf sources = {0};

    if (folder)
        buf_text(&sources, folder);
    for (; folder && *with; with++)
        buf_printf(&sources, "\n%s", *with);
    free(folder);
    return buf_detach(&sources);
}

/* Neither the dataset nor the outputs belong to the program, though they may lie in its folder. */
static enum outcome send_files(struct cli *cli, struct map_options *o, const struct state *st, const char *const *with)
{
    const char               *skipped[] = {o->dataset, o->output, NULL};
    const struct sent_program program = {.with = with,
                                         .skipped = skipped,
                                         .environment = o->environment,
                                         .arguments = cli->line.program,
                                         .is_dry = o->is_dry};
    struct buf                target = {0};
    char                      id[SHA256_HEX_BYTES];
    enum outcome              outcome =
        program.arguments ? program_send(cli, &program, &target) : program_send_files(cli, &program, id);

    if (outcome == EXIT_OK && program.arguments)
        map_options_aim(o, &cli->line, &target);
    else if (outcome == EXIT_OK)
        o->target = target_with_program(st->target, id);
    buf_free(&target);
    return outcome;
}

/* Splits `lines` in place. Returns the paths (an owned list that ends with NULL), or NULL after a notice if they do not
 * stand for the same files here. */
static const char **find_earlier_paths(char *lines)
{
    const char **with = xcalloc(strlen(lines) + 1, sizeof *with);
    const char  *folder = strsep(&lines, "\n");
    char        *here = getcwd(NULL, 0);
    bool         is_usable = lines && here && strcmp(here, folder) == 0;

    if (!lines)
        complain(OLD_PROGRAM "; " HOW_TO_SEND);
    else if (!is_usable)
        complain(OLD_PROGRAM ", from the folder %s; run this command there, or " HOW_TO_SEND, folder);
    for (size_t i = 0; is_usable && (with[i] = strsep(&lines, "\n")); i++) {
        is_usable = access(with[i], F_OK) == 0;
        if (!is_usable)
            complain(OLD_PROGRAM ", because %s is missing now; " HOW_TO_SEND, with[i]);
    }
    free(here);
    if (is_usable)
        return with;
    free((void *)with);
    return NULL;
}

static enum outcome send_earlier_paths(struct cli *cli, struct map_options *o, const struct state *st)
{
    char        *lines = xstrdup(st->sources);
    const char **with = find_earlier_paths(lines);
    enum outcome outcome = with ? send_files(cli, o, st, with) : EXIT_OK;

    free((void *)with);
    free(lines);
    return outcome;
}

enum outcome map_send_program(struct cli *cli, struct map_options *o, const struct state *st, char **sources)
{
    if (!cli->line.program && *o->with && !(st->target && target_is_of_kind(st->target, "run")))
        return give_up(EXIT_USAGE,
                       "--with goes with a program, and the output folder has no run of one; add the command, "
                       "as in: -- python3 fit.py {in} {out}");
    if (cli->line.program || *o->with) {
        *sources = join_sources(o->with);
        return send_files(cli, o, st, o->with);
    }
    if (o->target || !o->resumes || !st->target || !target_has_program(st->target))
        return EXIT_OK;
    return send_earlier_paths(cli, o, st);
}
