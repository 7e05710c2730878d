/* SPDX-License-Identifier: Apache-2.0 */
/* preflight.h - warns of what a command has on this machine and lacks as a job. */
#ifndef MILLRACE_CLI_PREFLIGHT_H
#define MILLRACE_CLI_PREFLIGHT_H

#include "cli/program/preflight/mentions.h"
#include "cli/program/send.h"

/* Prints at most one line for each cause. Call it after program_send. It asks the gateway what jobs have; without an
 * answer, in a dry run, or in place, it checks only the files that are named and what concerns batch systems. */
void preflight_warn(struct cli *cli, const struct sent_program *program, const struct mentions *mentions);

#endif
