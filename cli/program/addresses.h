/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.h - the objects that the s3:// addresses of --with stand for. Each function prints its error. */
#ifndef MILLRACE_CLI_ADDRESSES_H
#define MILLRACE_CLI_ADDRESSES_H

#include "cli/cli.h"
#include "cli/program/file_list.h"

#define DATA_VALUES_MAX 13 /* archives and objects: a job's 16 blobs, without its program, packages and input */

/* Adds the object, or the objects below the prefix, for each address among the paths, which end with NULL. */
enum outcome addresses_list(struct cli *cli, const char *const *paths, struct file_list *list);

/* Refuses more objects than `room`, which is 0 if the gateway takes none. */
enum outcome addresses_check(const struct file_list *list, int room);

/* Writes (owned) the value of the parameter `data` for each object. */
void addresses_put_values(const struct file_list *list, char **values);

#endif
