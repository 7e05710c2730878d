/* SPDX-License-Identifier: Apache-2.0 */
/* url.h - parses parts of URLs. A range [p, end) needs no NUL. */
#ifndef MILLRACE_URL_H
#define MILLRACE_URL_H

#include <stdbool.h>
#include <stddef.h>

/* For the refusal of a URL, as an argument of "%s". */
#define URL_PASSWORD_ADVICE "in a user or password, write / as %2F, ? as %3F and % as %25"

/* Decodes %-escapes into a C string. Returns false if an escape is malformed or %00, or if out is too small. */
bool url_unescape(const char *p, const char *end, char *out, size_t size);

/* Decodes in place, and returns the new length. Keeps a malformed escape, and %00, which would cut the text short. */
size_t url_unescape_text(char *text);

/* Parses the whole range as a decimal number up to max. Returns -1 on failure. */
int url_number(const char *p, const char *end, int max);

/* Parses host, host:port, [v6] or [v6]:port. The host may be empty. Without a port, *port is unchanged. */
bool url_host(const char *p, const char *end, char *host, size_t size, int *port);

#endif
