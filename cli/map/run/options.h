/* SPDX-License-Identifier: Apache-2.0 */
/* options.h - what `millrace map` was told to do. */
#ifndef MILLRACE_CLI_MAP_OPTIONS_H
#define MILLRACE_CLI_MAP_OPTIONS_H

#include "cli/cli.h"
#include "cli/map/core/halt.h"
#include "cli/map/core/target.h"
#include "cli/program/send.h"

struct map_options {
    const char       *dataset, *output; /* as given; borrowed */
    char             *target;           /* owned; NULL: nothing was said about it */
    struct sent_program program;
    const char       *program_option;   /* the name of a given option that needs a program, or NULL */
    char             *choice;           /* owned: of the files, choice.h; NULL: nothing was said about it */
    struct try_limits limits;
    const char       *name;     /* of the group; NULL: not given */
    int64_t           retain_s; /* of the group; -1: not given */
    const char       *joblog; /* NULL: none */
    unsigned          jobs;   /* files under way at a time, at most; 0: not given */
    struct halt       halt;
    bool              is_dry, resumes, redoes_failed;
};

extern const struct option map_option_rows[];

/* Reads the command line; options_free ends it in any case. ERR_PARAM. */
enum err map_options_read(const struct line *line, struct map_options *out, struct fault *why) MUST_CHECK;

/* The second step: sets o->program. Prints any error. */
enum outcome map_options_read_program(struct line *line, struct map_options *o);

/* Returns (owned) the target of the command after "--", with --env and --param, but without what has to be sent. */
char *map_options_command(const struct line *line);

void map_options_free(struct map_options *o);

#endif
