/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.h - the API key of a fleet that this user runs on this machine.
 *
 * `./run up` requires a key for sent programs, or other users of the machine could run code as this user. It writes the
 * key to $XDG_CONFIG_HOME/millrace/PORT.key (default ~/.config), readable only by this user. */
#ifndef MILLRACE_CLI_LOCALKEY_H
#define MILLRACE_CLI_LOCALKEY_H

#include <sys/types.h>

/* Both are owned, and may be NULL. */
struct local_access {
    char *key;
    char *authority; /* the path of PORT.pem, if the fleet is shared and so serves only HTTPS */
};

/* Finds nothing for a remote gateway, nor if the files are of a shared fleet that was killed or is on another host. */
struct local_access local_access(const char *url);

/* True if the other end of the connection fd belongs to another ordinary user, whose uid it then sets. Anyone can take
 * the port of a fleet that was killed. Root and the accounts of services, such as Docker's proxy, are trusted. */
bool local_is_other_user(int fd, uid_t *uid);

#endif
