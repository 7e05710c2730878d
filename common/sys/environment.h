/* SPDX-License-Identifier: Apache-2.0 */
/* environment.h - builds a list of variables for a program. */
#ifndef MILLRACE_ENVIRONMENT_H
#define MILLRACE_ENVIRONMENT_H

#include <stdbool.h>

#define ENVIRONMENT_GPUS "CUDA_VISIBLE_DEVICES"

/* Adds NAME=VALUE (taken) in place of a variable of that name. *list: NULL at first, then for strings_free. */
void environment_put(char ***list, char *pair);

/* Leaves one variable of each name, as environment_put would: the last, in the place of the first. Frees the others. */
void environment_merge(char **list);

/* Returns (owned) this process's CUDA_VISIBLE_DEVICES=VALUE, for a program that is to get these variables. NULL if it
 * has none, or if the variables choose some of its GPUs, or none of them. listed may be NULL. */
char *environment_gpus(char *const *listed);

/* Whether NAME=VALUE describes what a batch system has allocated on this host. */
bool environment_is_allocation(const char *pair);

#endif
