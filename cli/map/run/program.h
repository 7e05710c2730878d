/* SPDX-License-Identifier: Apache-2.0 */
/* program.h - sends the program of a run: that of the command line, or else that of the earlier run as it is now. */
#ifndef MILLRACE_CLI_MAP_PROGRAM_H
#define MILLRACE_CLI_MAP_PROGRAM_H

#include "cli/map/core/state.h"
#include "cli/map/run/options.h"

/* Sets o->target if a program was sent, and those members of *sources that the command line has changed. Prints any
 * error, and says so if the files or packages of the earlier run cannot be read again. */
enum outcome map_send_program(struct cli *cli, struct map_options *o, const struct state *st, const char *dataset,
                              struct sources *sources);

/* True if two targets of the kind run differ only in their files, packages and variables. */
bool map_is_same_command(const char *a, const char *b);

#endif
