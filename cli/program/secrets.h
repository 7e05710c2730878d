/* SPDX-License-Identifier: Apache-2.0 */
/* secrets.h - recognises the files that give control of a fleet, which are never packed.
 *
 * The Python client has the same rules, in packer/fleet_secrets.py. */
#ifndef MILLRACE_CLI_SECRETS_H
#define MILLRACE_CLI_SECRETS_H

#include <stdbool.h>
#include <sys/stat.h>

/* True for a token or an owner's key under any name, and for the secret files and folders of a data folder.
 * target: from stat(path). is_entry: path is no link, and its folder is known not to be secret. */
bool is_fleet_secret(const char *path, const struct stat *target, bool is_entry);

#endif
