/* SPDX-License-Identifier: Apache-2.0 */
/* breaker.c - see the header. */
#include "api/callbacks/breaker.h"

#include <stdio.h>
#include <string.h>

#define REST_MS 30000 /* longer than a call takes */

bool silent_host(const char *url, char out[static SILENT_BYTES])
{
    const char *begin = strstr(url, "://");
    size_t      len = begin ? strcspn(begin + 3, "/?#") : 0;

    if (!len || len >= SILENT_BYTES)
        return false;
    snprintf(out, SILENT_BYTES, "%.*s", (int)len, begin + 3);
    return true;
}

/* Its place; -1: there is none. */
static int find(const struct silent *s, const char *host)
{
    for (int i = 0; i < SILENT_MAX; i++)
        if (strcmp(s->hosts[i].host, host) == 0)
            return i;
    return -1;
}

bool silent_is(struct silent *s, const char *url, int64_t now_ms)
{
    char host[SILENT_BYTES];
    int  at = silent_host(url, host) ? find(s, host) : -1;

    if (at < 0)
        return false;
    if (now_ms < s->hosts[at].until_ms)
        return true;
    s->hosts[at].until_ms = now_ms + REST_MS;
    return false;
}

bool silent_is_same_host(const char *url, const char *other)
{
    char host[SILENT_BYTES], others[SILENT_BYTES];

    return silent_host(url, host) && silent_host(other, others) && strcmp(host, others) == 0;
}

void silent_note(struct silent *s, const char *url, bool has_answered, int64_t now_ms)
{
    char host[SILENT_BYTES];
    int  at, oldest = 0;

    if (!silent_host(url, host))
        return;
    at = find(s, host);
    if (has_answered) {
        if (at >= 0)
            s->hosts[at].host[0] = '\0';
        return;
    }
    for (int i = 0; i < SILENT_MAX; i++)
        if (!*s->hosts[i].host || (*s->hosts[oldest].host && s->hosts[i].until_ms < s->hosts[oldest].until_ms))
            oldest = i;
    at = at < 0 ? oldest : at;
    memcpy(s->hosts[at].host, host, sizeof host);
    s->hosts[at].until_ms = now_ms + REST_MS;
}
