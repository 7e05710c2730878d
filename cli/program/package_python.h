/* SPDX-License-Identifier: Apache-2.0 */
/* package_python.h - which of the fleet's Pythons a list of packages is built for. */
#ifndef MILLRACE_CLI_PACKAGE_PYTHON_H
#define MILLRACE_CLI_PACKAGE_PYTHON_H

#include <jansson.h>

#include "cli/messages.h"

/* Returns (owned) an array of the environments to try, in order: the first of each version that fits the list's
 * requires-python. If none fits, it has the first that can build, whose builder gives the reason; or it is empty.
 * fleet: the document of GET /environments. */
json_t *package_python_candidates(const json_t *fleet, const char *list);

/* Borrowed, such as "3.11.2"; "" until a worker has reported it. */
const char *package_python_version(const json_t *environment);

/* Removes the candidates of another minor version than the .python-version that applies to the list at path names.
 * Refuses if that leaves none. candidates may be NULL. */
enum outcome package_python_keep_pinned(const char *path, json_t *candidates);

/* Workers may differ. Updates each environment of fleet with its most common variant that can build the list. */
void package_python_choose_variants(const json_t *fleet, const char *list);

/* Returns the ABI of that variant of the named environment, borrowed; "" if none was chosen. */
const char *package_python_abi(const json_t *fleet, const char *name);

#endif
