/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - places the files of jobs as they arrive: those in a result of collect=1, or those kept beside a result. */
#ifndef MILLRACE_CLI_UNPACK_H
#define MILLRACE_CLI_UNPACK_H

#include "cli/client/jobs.h"
#include "cli/results/files/place.h"
#include "cli/values.h"

/* clang-format off */
#define COLLECT_ROW {"collect", 0, OPTION_FILE, "FOLDER", \
                     "bring the files that the program creates or changes into this folder", 0, 0, NULL}
/* clang-format on */

struct unpack {
    const char  *pattern;    /* borrowed: the value of --collect; NULL: files stay in the fleet */
    const char  *command;    /* borrowed: as in struct job_values */
    struct place place;      /* its folder is the part of the pattern before the placeholders */
    int64_t      archives;   /* results of collect=1 that were read */
    int64_t      with_files; /* jobs that have any */
    bool         has_output; /* an archive has a result, or a job has lost a file, which is reported anyway */
    bool         has_told_hidden, has_told_removed, has_told_unsaved;
};

/* Checks the value of --collect, which may be NULL, before any job is sent. job: for its placeholders; NULL: check the
 * local folder instead. Reports any error. */
enum outcome unpack_check(const char *pattern, const struct job_values *job);

/* source: the id of the group, or of a single job. All texts are borrowed. */
void unpack_init(struct unpack *u, struct cli *cli, const char *pattern, const char *source, const char *command);
void unpack_fini(struct unpack *u);

/* job, here and below: a record, or a line of a group's results. */
bool unpack_is_archive(const json_t *job);

/* Passes the job's ordinary result to `printed`, and places its files. number: of the run, from 1. archive: the whole
 * result, or NULL to download it. Reports any error, except that `printed` returned false. */
enum outcome unpack_job(struct unpack *u, const json_t *job, int64_t number, const struct buf *archive,
                        const struct sink *printed);

/* Call for each job that has a result. Places the files that are kept beside that, or counts them without a pattern. */
enum outcome unpack_kept(struct unpack *u, const json_t *job, int64_t number);

/* Reports files that wait in the fleet, could not be written (EXIT_LOCAL), or conflict with local ones, as old files in
 * a new Zarr array do (EXIT_JOB, also after a run that resumed without a change). results: how many jobs gave one.
 * `millrace VERB TITLE` fetches them again. */
enum outcome unpack_conclude(struct unpack *u, int64_t results, const char *verb, const char *title);

/* Returns " --collect PATTERN", quoted for a shell, or "" for NULL. Owned. */
char *unpack_option(const char *pattern);

#endif
