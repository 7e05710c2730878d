/* SPDX-License-Identifier: Apache-2.0 */
/* proxies.h - what proxies in front say of a client: it counts only if they are listed as trusted. */
#ifndef MILLRACE_PROXIES_H
#define MILLRACE_PROXIES_H

#include "common/err.h"
#include "common/net/network.h"

struct proxies;

/* list: addresses and networks, with commas or blanks between them; "": *out is NULL, which trusts nobody. ERR_CONFIG
 * names the setting. */
enum err proxies_read(const char *list, struct proxies **out, struct fault *why) MUST_CHECK;
void     proxies_free(struct proxies *p); /* accepts NULL */

bool proxies_trust(const struct proxies *p, const struct address *from);

/* Who has sent a request that came from `from`. forwarded: X-Forwarded-For, to which each proxy adds the address that
 * it was called from; changed. Read from its end as long as trusted proxies wrote it. */
struct address proxies_client(const struct proxies *p, struct address from, char *forwarded);

#define PREFIX_BYTES_MAX 200

/* The path under which a proxy serves the gateway: the last value of X-Forwarded-Prefix, without slashes at its end.
 * Points into header, which is changed. The result needs no escaping in JSON, HTML or a cookie. NULL: the value is not
 * such a path. */
const char *proxies_prefix(char *header);

#endif
