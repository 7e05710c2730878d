/* SPDX-License-Identifier: Apache-2.0 */
/* build.h - has the fleet build a list of packages, and waits for the archive. */
#ifndef MILLRACE_CLI_BUILD_H
#define MILLRACE_CLI_BUILD_H

#include "cli/program/package_list.h"
#include "cli/program/packages.h"

/* Does packages_send for a list. fleet: the document of GET /environments. EXIT_JOB: the build failed. */
enum outcome build_packages(struct cli *cli, const json_t *fleet, const struct package_list *list, bool is_dry,
                            struct packages *packages);

#endif
