/* SPDX-License-Identifier: Apache-2.0 */
/* proxies.h - the X-Forwarded headers, which count only if they come from a trusted proxy. */
#ifndef MILLRACE_PROXIES_H
#define MILLRACE_PROXIES_H

#include "common/err.h"
#include "common/net/network.h"

struct proxies;

/* list: addresses and networks, separated by commas or blanks. For "", *out is NULL, which trusts no address.
 * ERR_CONFIG names the setting. */
enum err proxies_read(const char *list, struct proxies **out, struct fault *why) MUST_CHECK;
void     proxies_free(struct proxies *p); /* accepts NULL */

bool proxies_trust(const struct proxies *p, const struct address *from);

/* Returns the client's address for a request from the peer `from`. forwarded: X-Forwarded-For, to which each proxy
 * appends its own peer; it is modified. It is read backwards for as long as trusted proxies wrote it. */
struct address proxies_client(const struct proxies *p, struct address from, char *forwarded);

#define PREFIX_BYTES_MAX 200

/* The path under which a proxy serves the gateway: the last value of X-Forwarded-Prefix, without slashes at its end.
 * Points into header, which is changed. The result needs no escaping in JSON, HTML or a cookie. NULL: the value is not
 * such a path. */
const char *proxies_prefix(char *header);

#endif
