/* SPDX-License-Identifier: Apache-2.0 */
/* environment.h - builds a list of variables for a program. */
#ifndef MILLRACE_ENVIRONMENT_H
#define MILLRACE_ENVIRONMENT_H

#include <stdbool.h>

/* Adds NAME=VALUE (taken) in place of a variable of that name. *list: NULL at first, then for strings_free. */
void environment_put(char ***list, char *pair);

/* Leaves one variable of each name, as environment_put would: the last, in the place of the first. Frees the others. */
void environment_merge(char **list);

/* Whether NAME=VALUE describes what a batch system has allocated on this host. */
bool environment_is_allocation(const char *pair);

#endif
