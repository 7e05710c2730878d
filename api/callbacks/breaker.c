/* SPDX-License-Identifier: Apache-2.0 */
/* breaker.c - a small table of the hosts whose breaker is open. No clock, no I/O. */
#include "api/callbacks/breaker.h"

#include <stdio.h>
#include <string.h>

#define OPEN_MS 30000 /* longer than a call can take */

void breaker_host(const char *url, char out[static BREAKER_HOST_BYTES])
{
    const char *begin = strstr(url, "://");
    size_t      len = begin ? strcspn(begin + 3, "/?#") : 0;

    snprintf(out, BREAKER_HOST_BYTES, "%.*s", len < BREAKER_HOST_BYTES ? (int)len : 0, begin ? begin + 3 : "");
}

/* Returns the host's index, or -1. */
static int find(const struct breaker *b, const char *host)
{
    for (int i = 0; *host && i < BREAKER_HOSTS; i++)
        if (strcmp(b->hosts[i].host, host) == 0)
            return i;
    return -1;
}

bool breaker_is_open(struct breaker *b, const char *host, int64_t now_ms)
{
    int at = find(b, host);

    if (at < 0)
        return false;
    if (now_ms < b->hosts[at].until_ms)
        return true;
    b->hosts[at].until_ms = now_ms + OPEN_MS;
    return false;
}

void breaker_note(struct breaker *b, const char *host, bool has_answered, int64_t now_ms)
{
    int at = find(b, host), oldest = 0;

    if (has_answered && at >= 0)
        b->hosts[at].host[0] = '\0';
    if (has_answered || !*host)
        return;
    for (int i = 0; i < BREAKER_HOSTS; i++)
        if (!*b->hosts[i].host || (*b->hosts[oldest].host && b->hosts[i].until_ms < b->hosts[oldest].until_ms))
            oldest = i;
    at = at < 0 ? oldest : at;
    snprintf(b->hosts[at].host, BREAKER_HOST_BYTES, "%s", host);
    b->hosts[at].until_ms = now_ms + OPEN_MS;
}
