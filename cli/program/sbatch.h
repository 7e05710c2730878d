/* SPDX-License-Identifier: Apache-2.0 */
/* sbatch.h - warns that #SBATCH limits are not applied. They change no result, so nothing is refused. */
#ifndef MILLRACE_CLI_SBATCH_H
#define MILLRACE_CLI_SBATCH_H

#include "cli/program/preflight/checks.h"

/* Names the parameters for the first script that has such limits, unless the line gives them. */
void sbatch_warn_of_limits(const struct preflight *p);

#endif
