/* SPDX-License-Identifier: Apache-2.0 */
/* remarks.h - tells the user what the results of completed jobs do not show: lost files, standard error, memory. */
#ifndef MILLRACE_CLI_REMARKS_H
#define MILLRACE_CLI_REMARKS_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/results/restarts.h"

#define REMEDY_FOR_SWEEP "start the sweep with `--collect .`"
#define REMEDY_FOR_JOB "use `millrace run --collect .`"
#define REMEDY_FOR_HIDDEN "hidden files are not collected, apart from Zarr's: use names without a leading dot"

/* Set the first two members and zero the others. */
struct remarks {
    const struct patience *patience;   /* knows the progress bar */
    const char            *remedy;     /* static: how to keep the files of the working directory */
    bool                   has_lost;   /* the user was told, and the command must fail */
    bool                   has_hidden; /* the user was told of files that are skipped by rule */
    bool                   has_kept;   /* a job has files beside its result */
    bool                   has_temporary, has_hint, has_overcommitted;
    int64_t                noisy;    /* jobs that wrote to standard error */
    json_t                *example;  /* owned: the first of them */
    char                  *host;     /* owned: where that ran, or NULL */
    int64_t                position; /* of the last end that remarks_check_group has read */
    bool                   has_more; /* its last page had ends, so another may follow */
    struct restarts        restarts;
};

/* job: a record, or an item of a group's results or ends. Reports the first job that lost a file or lacked memory,
 * for each cause. */
void remarks_add_lost(struct remarks *r, const json_t *job);

/* The same for the next page of the jobs of a sweep or array that have ended. Reports any error. */
enum outcome remarks_check_group(struct remarks *r, struct cli *cli, const json_t *group);

/* Like remarks_add_lost, and counts standard error for remarks_end. */
void remarks_add(struct remarks *r, const json_t *job);

/* Reports standard error, and frees example and host. group: a name or id for `millrace results`, or NULL. */
void remarks_end(struct remarks *r, const char *group);

/* Reports the files that a job wrote before it failed. False if its record names none. */
bool remarks_explain_failure(const json_t *record);

/* Like complain, while results are printed or a progress bar is up. */
void remark(const struct patience *patience, const char *fmt, ...) PRINTF_LIKE(2, 3);

#endif
