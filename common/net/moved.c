/* SPDX-License-Identifier: Apache-2.0 */
/* moved.c - looks a server up in MILLRACE_MOVED_FILE. */
#include "common/net/moved.h"

#include <stdio.h>
#include <string.h>

#include "common/net/url.h"
#include "common/str.h"

#define HOST_BYTES 256
#define LINE_FORMAT "%271s %271s"

static const char *file = ""; /* like the resolver's configuration, it holds for all connections */

/* Sets to[] to the new HOST:PORT of the len bytes at address. Returns false if there is none. */
static bool find(const char *address, size_t len, char to[MOVED_ADDRESS_BYTES])
{
    FILE *f = *file ? fopen(file, "re") : NULL;
    char  from[MOVED_ADDRESS_BYTES];
    bool  is_found = false;

    if (!f)
        return false;
    while (!is_found && fscanf(f, LINE_FORMAT, from, to) == 2)
        is_found = span_is(address, len, from);
    fclose(f);
    return is_found;
}

void moved_use_file(const char *path) { file = path; }

void moved_follow(struct moved_origin *origin, char *host, size_t size, int *port)
{
    char *from = origin->address, to[MOVED_ADDRESS_BYTES], new_host[HOST_BYTES];
    int   new_port = *port;

    if (!*from)
        snprintf(from, sizeof origin->address, strchr(host, ':') ? "[%s]:%d" : "%s:%d", host, *port);
    if (!find(from, strlen(from), to) || !url_host(to, to + strlen(to), new_host, sizeof new_host, &new_port))
        return;
    snprintf(host, size, "%s", new_host);
    *port = new_port;
}

char *moved_url(const char *url)
{
    const char *address = strstr(url, "://");
    char        to[MOVED_ADDRESS_BYTES];
    size_t      len;

    if (!address)
        return NULL;
    address += strlen("://");
    len = strcspn(address, "/?");
    return find(address, len, to) ? xprintf("%.*s%s%s", (int)(address - url), url, to, address + len) : NULL;
}
