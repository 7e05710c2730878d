/* SPDX-License-Identifier: Apache-2.0 */
/* origin.h - whether a request that a browser sent for a web page is served.
 *
 * A browser lets any page send simple requests to any address that it reaches, a gateway on loopback among them, and
 * tells in headers whose page it was. A page whose own name is made to lead here (DNS rebinding) is told by the name
 * that it calls us. Programs send none of these headers, and an address or "localhost" as the host.
 */
#ifndef MILLRACE_ORIGIN_H
#define MILLRACE_ORIGIN_H

#include <stdbool.h>

#include "common/err.h"

/* Lists have commas or blanks between their words. */
struct visitor_rules {
    const char *origins;       /* of pages that may call: "https://jobs.example.com"; MILLRACE_ORIGINS. NULL: all may */
    const char *names;         /* by which we may be called besides localhost; MILLRACE_HOST_NAMES */
    bool        has_any_names; /* any name will do */
};

/* What a request says of where it comes from: its headers, NULL: absent. */
struct visitor {
    const char *method, *host, *origin;
    const char *site, *mode, *dest; /* Sec-Fetch-Site, -Mode, -Dest */
};

/* ERR_CONFIG: names the setting, and the word in it that is neither an origin nor a name. */
enum err visitor_rules_check(const struct visitor_rules *rules, struct fault *why) MUST_CHECK;

/* ERR_FOREIGN_ORIGIN, ERR_FOREIGN_HOST: it is to be refused, unless it shows a key. */
enum err visitor_check(const struct visitor_rules *rules, const struct visitor *claim, struct fault *why) MUST_CHECK;

/* Whether the setting lists this origin, which may be NULL: its pages may read answers, too. */
bool visitor_is_listed(const struct visitor_rules *rules, const char *origin);

#endif
