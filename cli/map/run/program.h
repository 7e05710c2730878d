/* SPDX-License-Identifier: Apache-2.0 */
/* program.h - sends the program of a run: that of the command line, or else that of the earlier run as it is now. */
#ifndef MILLRACE_CLI_MAP_PROGRAM_H
#define MILLRACE_CLI_MAP_PROGRAM_H

#include "cli/map/core/state.h"
#include "cli/map/run/options.h"

/* Sets o->target if a program was sent, and *sources (owned; as in struct state) if the command line named it. Prints
 * any error, and says so if the files of the earlier run's program cannot be packed again. */
enum outcome map_send_program(struct cli *cli, struct map_options *o, const struct state *st, char **sources);

#endif
