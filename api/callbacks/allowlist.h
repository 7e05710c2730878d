/* SPDX-License-Identifier: Apache-2.0 */
/* allowlist.h - MILLRACE_CALLBACK_HOSTS: the host names, addresses and networks that may receive callbacks.
 *
 * A URL must name a listed host. The owner of that name could still point it at the operator's private network, so the
 * address of each connection is checked too.
 */
#ifndef MILLRACE_ALLOWLIST_H
#define MILLRACE_ALLOWLIST_H

#include <stdbool.h>
#include <sys/socket.h>

#include "common/err.h"

/* ERR_CONFIG: an entry is not a host name, an address or a network. */
enum err allowlist_check(const char *list, struct fault *why) MUST_CHECK;

/* Needs libcurl loaded. ERR_PARAM: url is not HTTP(S), has a user name, or its host is not listed. */
enum err allowlist_check_url(const char *list, const char *url, struct fault *why) MUST_CHECK;

/* Returns true if the address is public, or is itself listed. */
bool allowlist_permits(const char *list, const struct sockaddr *to);

#endif
