/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.h - the key that a fleet of this user on this machine has written for his clients.
 *
 * `./run up` takes programs only from who shows a key, since every other user of the machine could else run code as
 * this one. It writes the key to $XDG_CONFIG_HOME/millrace/PORT.key (else ~/.config), which only this user can read. */
#ifndef MILLRACE_CLI_LOCALKEY_H
#define MILLRACE_CLI_LOCALKEY_H

/* The key for the gateway at this url; owned. NULL: it is not on this machine, or there is none. */
char *local_key(const char *url);

#endif
