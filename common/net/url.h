/* SPDX-License-Identifier: Apache-2.0 */
/* url.h - what the URLs of our servers have in common. Texts are given by begin and end, without a NUL. */
#ifndef MILLRACE_URL_H
#define MILLRACE_URL_H

#include <stdbool.h>
#include <stddef.h>

/* Copies [p, end) without its %-escapes: any bytes but 0. False when it is malformed, or does not fit with its NUL. */
bool url_unescape(const char *p, const char *end, char *out, size_t room);

/* A plain decimal up to max that fills [p, end), or -1. */
int url_number(const char *p, const char *end, int max);

/* host, host:port, [v6] or [v6]:port. The host may be empty; port stays as it was where there is none. */
bool url_host(const char *p, const char *end, char *host, size_t room, int *port);

#endif
