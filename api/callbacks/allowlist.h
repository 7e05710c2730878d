/* SPDX-License-Identifier: Apache-2.0 */
/* allowlist.h - to whom callbacks may go: MILLRACE_CALLBACK_HOSTS, names of hosts, addresses and networks.
 *
 * A URL must name a listed host. That is not enough: whoever manages the host's name could let it lead to a server of
 * the operator's own network. So each connection is checked as well, by the address that it is made to.
 */
#ifndef MILLRACE_ALLOWLIST_H
#define MILLRACE_ALLOWLIST_H

#include <stdbool.h>
#include <sys/socket.h>

#include "common/err.h"

/* ERR_CONFIG: a word of the list is none of these. */
enum err receivers_check_list(const char *list, struct fault *why) MUST_CHECK;

/* Needs libcurl loaded. ERR_PARAM: url is none for a callback, or its host is not listed. */
enum err receivers_check_url(const char *list, const char *url, struct fault *why) MUST_CHECK;

/* Whether a connection may be made to this address: it is a public one, or listed itself. */
bool receivers_take(const char *list, const struct sockaddr *to);

#endif
