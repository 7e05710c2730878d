/* SPDX-License-Identifier: Apache-2.0 */
/* origin.h - protects the gateway from requests that a browser sends for another site's page.
 *
 * A browser lets any page send simple requests to any address, including loopback, and names the page's origin in
 * headers. A page whose own name resolves to the gateway (DNS rebinding) is recognised by the Host header. Programs
 * send no origin headers, and an IP address or "localhost" as the host. */
#ifndef MILLRACE_ORIGIN_H
#define MILLRACE_ORIGIN_H

#include <stdbool.h>

#include "common/err.h"

/* Commas or blanks separate the words of a list. */
struct origin_rules {
    const char *origins; /* MILLRACE_ORIGINS, such as "https://jobs.example.com". NULL: no request is checked */
    const char *names;   /* MILLRACE_HOST_NAMES: the gateway's names besides localhost */
    bool        allows_any_host;
};

/* A request's method and headers; NULL: absent. */
struct origin_headers {
    const char *method, *host, *origin;
    const char *site, *mode, *dest; /* Sec-Fetch-Site, -Mode, -Dest */
};

/* ERR_CONFIG names the setting and its invalid word. */
enum err origin_rules_check(const struct origin_rules *rules, struct fault *why) MUST_CHECK;

/* ERR_FOREIGN_ORIGIN, ERR_FOREIGN_HOST: refuse the request unless it has a key. */
enum err origin_check(const struct origin_rules *rules, const struct origin_headers *h, struct fault *why) MUST_CHECK;

/* True if the rules list origin (may be NULL). Pages of a listed origin may also read responses (CORS). */
bool origin_is_listed(const struct origin_rules *rules, const char *origin);

#endif
