/* SPDX-License-Identifier: Apache-2.0 */
/* packer.h - runs the packer of clients/python/millrace/packer, which is embedded in this program as a zip file. */
#ifndef MILLRACE_CLI_PACKER_H
#define MILLRACE_CLI_PACKER_H

#include <jansson.h>

#include "cli/messages.h"

#define PACKER_PYTHON "bin/python" /* in a virtual environment */

/* Runs "COMMAND PREFIX [ARGUMENT]" with the Python of the virtual environment at prefix, and shows its progress and
 * messages. argument and input, for its stdin, may be NULL. *answer is its last line: owned, and NULL after an error.
 */
enum outcome packer_run(const char *command, const char *prefix, const char *argument, const json_t *input,
                        json_t **answer);

#endif
