/* SPDX-License-Identifier: Apache-2.0 */
/* breaker.h - remembers receivers that did not answer in time, so that what is to be told to them keeps nobody waiting
 * who answers. */
#ifndef MILLRACE_BREAKER_H
#define MILLRACE_BREAKER_H

#include <stdbool.h>
#include <stdint.h>

#define SILENT_MAX 32
#define SILENT_BYTES 300 /* of a host with its port; one that is longer is not remembered */

/* All zero: none is known. */
struct silent {
    struct {
        char    host[SILENT_BYTES]; /* "": free */
        int64_t until_ms;           /* mono: then one call may try whether it answers again */
    } hosts[SILENT_MAX];
};

/* Whether this URL is not worth a call now. If it is worth one although its host was silent, others wait for what comes
 * of that. */
bool silent_is(struct silent *s, const char *url, int64_t now_ms);

/* The host of a URL, with its port. False: it has none that fits. */
bool silent_host(const char *url, char out[static SILENT_BYTES]);

/* Whether both name the same host and port. */
bool silent_is_same_host(const char *url, const char *other);

/* What came of a call. */
void silent_note(struct silent *s, const char *url, bool has_answered, int64_t now_ms);

#endif
