/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.h - the state of one `millrace sweep`, and its steps. Each step prints its own errors. */
#ifndef MILLRACE_CLI_SWEEP_H
#define MILLRACE_CLI_SWEEP_H

#include "cli/client/job_batch.h"
#include "cli/program/in_place.h"
#include "cli/program/preflight/preflight.h"
#include "cli/results/output.h"
#include "cli/sweep/command_line.h"

enum {
    NAME = OUTPUT_COUNT,
    PROGRAM,
    TABLE = PROGRAM + PROGRAM_COUNT,
    NUMBERS,
    ALLOW_EMPTY,
    ARRAY,
    NULL_ENDS,
    DETACH,
    RETAIN,
    DRY_RUN,
    YES,
    IN_PLACE
};

/* The values of --numbers. */
#define NUMBERS_COMMA "decimal-comma"
#define NUMBERS_TEXT "text"

struct sweep {
    struct cli   *cli;
    const char   *name;
    size_t        word_count; /* of the command, before the first list */
    struct ranges ranges;
    struct grid   grid;
    bool          reads_stdin; /* by a path, which leaves its offset at 0 */
    struct template template;
    json_t               *params;  /* owned: those that all jobs have */
    json_t               *varying; /* owned: those that are filled for each run */
    bool                  has_varying_address;
    json_t               *outputs; /* owned: the number of the run that writes each object */
    struct sent_program   program;
    struct mentions       mentions;
    struct in_place       in_place;
    int64_t               array_id; /* SLURM_ARRAY_JOB_ID, or 0 */
    struct output_options output;
    struct numbered      *numbered; /* while the folder of --out is checked */
    json_t               *group;    /* owned */
    struct job_batch      batch;
    struct buf            job;       /* a line of the batch */
    size_t                job_start; /* bytes of it that are the same for all jobs */
    json_t               *missing;   /* during the submit: the numbers of the runs without their input object */
    size_t                missing_sent;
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

/* Reports what is wrong with the current run. */
enum outcome sweep_refuse_run(const struct sweep *s, int64_t number, const struct fault *why);

/* Appends the words as a JSON array. */
void sweep_put_words(struct buf *out, char *const *words);

/* ---- params.c ---- */

/* Needs the sources. */
enum outcome sweep_read_params(struct sweep *s);
run_fn       sweep_check_params;

/* Returns s->varying with the current values (owned), or NULL after an error. */
json_t *sweep_fill_params(const struct sweep *s, int64_t number);

/* ---- braces.c, uses.c, rows.c: these need the template ---- */

enum outcome sweep_check_braces(const struct sweep *s);
enum outcome sweep_check_uses(const struct sweep *s);

/* Also applies --numbers to the grid. */
enum outcome sweep_check_rows(struct sweep *s);

/* ---- unquoted.c ---- */

/* Refuses a run with a value that a program may run as code. */
run_fn sweep_check_values;

/* ---- in_place.c ---- */

/* Writes the voucher. */
enum outcome sweep_vouch(struct sweep *s);

/* Appends the parameter with the current run's seal to s->job, after a comma. */
void sweep_put_seal(struct sweep *s, int64_t number, const struct command_line *line);

/* ---- submit.c ---- */

/* Sets s->group. If only some runs were refused, it succeeds, and s->batch.worst is EXIT_REFUSED. */
enum outcome sweep_submit(struct sweep *s);

/* What the user should type to get this sweep. The default name soon stands for another one. */
const char *sweep_title(const struct sweep *s);

#endif
