/* SPDX-License-Identifier: Apache-2.0 */
/* breaker.h - a circuit breaker for each host that timed out, so that its callbacks do not delay those of others. */
#ifndef MILLRACE_BREAKER_H
#define MILLRACE_BREAKER_H

#include <stdbool.h>
#include <stdint.h>

#define BREAKER_HOSTS 32
#define BREAKER_HOST_BYTES 300

/* Zeroed: all breakers are closed. When the table is full, the oldest entry is replaced. */
struct breaker {
    struct {
        char    host[BREAKER_HOST_BYTES]; /* "": free */
        int64_t until_ms;                 /* mono: then one trial call may go through */
    } hosts[BREAKER_HOSTS];
};

/* Copies the URL's host and port: the `host` of the calls below. "" if there is none that fits; it has no breaker. */
void breaker_host(const char *url, char out[static BREAKER_HOST_BYTES]);

/* Returns true if the host should not be called now. After a trial call is let through, the breaker opens again. */
bool breaker_is_open(struct breaker *b, const char *host, int64_t now_ms);

/* Closes the host's breaker after a response, and opens it after a timeout. */
void breaker_note(struct breaker *b, const char *host, bool has_answered, int64_t now_ms);

#endif
