/* SPDX-License-Identifier: Apache-2.0 */
/* environments.h - the document of GET /environments. */
#ifndef MILLRACE_CLI_ENVIRONMENTS_H
#define MILLRACE_CLI_ENVIRONMENTS_H

#include "cli/client/jobs.h"

/* True if the fleet can build packages for this environment of the document. */
bool environment_has_builder(const json_t *document, const json_t *environment);

#endif
