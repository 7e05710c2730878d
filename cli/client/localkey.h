/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.h - the API key of a fleet that this user runs on this machine.
 *
 * `./run up` requires a key for sent programs, or other users of the machine could run code as this user. It writes the
 * key to $XDG_CONFIG_HOME/millrace/PORT.key (default ~/.config), readable only by this user. */
#ifndef MILLRACE_CLI_LOCALKEY_H
#define MILLRACE_CLI_LOCALKEY_H

/* Returns the key for the gateway at url; owned. NULL if the gateway is remote or has no key file. */
char *local_key(const char *url);

/* Returns the path of PORT.pem beside the key; owned. NULL unless that fleet is shared, and so serves only HTTPS. */
char *local_authority(const char *url);

#endif
