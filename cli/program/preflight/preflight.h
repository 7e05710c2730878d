/* SPDX-License-Identifier: Apache-2.0 */
/* preflight.h - refuses a command that has something on this machine which it would lack as a job.
 *
 *   preflight_scan -> program_send -> preflight_check */
#ifndef MILLRACE_CLI_PREFLIGHT_H
#define MILLRACE_CLI_PREFLIGHT_H

#include "cli/program/preflight/mentions.h"
#include "cli/program/send.h"

/* Adds a command to the mentions, and tells the program whether its files need times. words ends with NULL. */
void preflight_scan(struct sent_program *program, struct mentions *mentions, const char *const *words);

/* Adds to program->lacks, refuses them, and sets program->inherited. It asks the gateway what jobs have; in a dry run
 * or in place, it checks only the files that are named and what concerns batch systems. Prints any error. */
enum outcome preflight_check(struct cli *cli, struct sent_program *program, const struct mentions *mentions,
                             const char *const *words);

/* For jobs that keep their variables, which no record shows: checks only the files of --with, if there are any. */
enum outcome preflight_check_files(const struct line *line, struct sent_program *program,
                                   const struct mentions *mentions);

#endif
