/* SPDX-License-Identifier: Apache-2.0 */
/* venv.h - packs a local virtual environment and uploads it, unless the fleet has it. */
#ifndef MILLRACE_CLI_VENV_H
#define MILLRACE_CLI_VENV_H

#include "cli/program/packages.h"

/* Refuses a folder that is not a virtual environment with a Python that can run the packer. */
enum outcome venv_check(const char *folder);

/* For the path of a file in bin/ of the virtual environment, returns its name in a job's PATH. Else returns word. */
const char *venv_command(const char *prefix, const char *word);

/* Does packages_send for such a folder. fleet: the document of GET /environments. */
enum outcome venv_send(struct cli *cli, const json_t *fleet, bool is_dry, struct packages *packages);

#endif
