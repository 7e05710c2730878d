/* SPDX-License-Identifier: Apache-2.0 */
/* variables.h - the variables of --set. Their values may be secrets, so no message contains one. */
#ifndef MILLRACE_CLI_VARIABLES_H
#define MILLRACE_CLI_VARIABLES_H

#include "cli/cli.h"

/* Reads each NAME=VALUE or NAME of the option; NAME alone takes the value from the client's environment. *variables is
 * a list of "NAME=VALUE" for strings_free, also after an error: sorted by name, with the last value given for each.
 * Prints any error. */
enum outcome variables_read(const struct line *line, int option, char ***variables);

#endif
