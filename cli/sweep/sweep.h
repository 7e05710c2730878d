/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.h - the state of one `millrace sweep`, and its steps. Each step prints its own errors. */
#ifndef MILLRACE_CLI_SWEEP_H
#define MILLRACE_CLI_SWEEP_H

#include "cli/client/job_batch.h"
#include "cli/program/send.h"
#include "cli/results/output.h"
#include "cli/sweep/command_line.h"

#define RUNS_UNASKED 1000000

enum { NAME = OUTPUT_COUNT, PROGRAM, TABLE = PROGRAM + PROGRAM_COUNT, ARRAY, DETACH, RETAIN, DRY_RUN, YES };

enum { INPUT, OUTPUT, ADDRESS_COUNT };

struct sweep {
    struct cli *cli;
    const char *name;
    size_t      word_count; /* of the command, before the first list */
    struct grid grid;
    struct template template;
    json_t               *params;                   /* owned: those that all jobs have */
    char                 *addresses[ADDRESS_COUNT]; /* owned: of objects, with placeholders; NULL: none */
    json_t               *outputs;                  /* owned: the number of the run that writes each object */
    struct sent_program   program;
    struct output_options output;
    json_t               *group; /* owned */
    struct job_batch      batch;
    struct buf            job;       /* a line of the batch */
    size_t                job_start; /* bytes of it that are the same for all jobs */
};

/* ---- sources.c ---- */

size_t       sweep_count_until_list(const char *const *words);
enum outcome sweep_read_sources(struct sweep *s);

/* ---- runs.c ---- */

/* number counts from 1. The grid has the values of that run. */
typedef enum outcome run_fn(struct sweep *s, int64_t number, const struct command_line *line);

/* Stops at the first failure. */
enum outcome sweep_each_run(struct sweep *s, run_fn *each);
run_fn       sweep_print_run;

/* Appends the words as a JSON array. */
void sweep_put_words(struct buf *out, char *const *words);

/* ---- params.c ---- */

enum outcome sweep_read_params(struct sweep *s);
bool         sweep_take_addresses(struct sweep *s);
enum outcome sweep_check_variables(const struct sweep *s);
run_fn       sweep_check_output;
void         sweep_put_addresses(const struct sweep *s, int64_t number, struct buf *job);

/* ---- warnings.c ---- */

void sweep_warn(const struct sweep *s, bool needs_values);

/* ---- submit.c ---- */

/* Sets s->group. */
enum outcome sweep_submit(struct sweep *s);

/* What the user should type to get this sweep. The default name soon stands for another one. */
const char *sweep_title(const struct sweep *s);

#endif
