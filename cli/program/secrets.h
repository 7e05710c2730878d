/* SPDX-License-Identifier: Apache-2.0 */
/* secrets.h - recognises the files that give control of a fleet, which are never packed.
 *
 * Listing opens only the files whose names suggest a secret, since cached data is not read again. Any other copy of a
 * token is refused when it is read for an archive. The Python client does the same (packer/fleet_secrets.py). */
#ifndef MILLRACE_CLI_SECRETS_H
#define MILLRACE_CLI_SECRETS_H

#include <stdbool.h>
#include <sys/stat.h>

#define SECRET_REFUSAL "%.300s has a secret of a fleet, which is never sent; leave it out"

/* True if the first bytes of this open file have a token, an invitation, a voucher or an owner's key. */
bool has_secret_text(int fd);

/* True for one of these under a usual name, and for the secret files and folders of a data folder.
 * target: from stat(path). is_entry: path is no link, and its folder is known not to be secret. */
bool is_fleet_secret(const char *path, const struct stat *target, bool is_entry);

#endif
