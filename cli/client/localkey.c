/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.c - see the header. */
#include "cli/client/localkey.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/textfile.h"

/* The port in the URL of a gateway on this machine, len characters of it. NULL: it is elsewhere, or there are several
 * gateways. */
static const char *port_of(const char *url, size_t *len)
{
    static const char *const names[] = {"127.0.0.1", "localhost", "[::1]"};
    bool                     is_secure = strncmp(url, "https://", 8) == 0;
    const char              *host = url + (is_secure ? 8 : 7);

    for (size_t i = 0; i < sizeof names / sizeof *names && (is_secure || !strncmp(url, "http://", 7)); i++) {
        const char *rest = host + strlen(names[i]);

        if (strncmp(host, names[i], strlen(names[i])) != 0)
            continue;
        rest += *rest == ':';
        *len = strspn(rest, "0123456789");
        if (rest[*len + strspn(rest + *len, "/")])
            return NULL;
        if (*len)
            return rest;
        *len = is_secure ? 3 : 2;
        return is_secure ? "443" : "80";
    }
    return NULL;
}

static bool is_ours_alone(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 && s.st_uid == geteuid() && !(s.st_mode & (S_IRWXG | S_IRWXO));
}

char *local_key(const char *url)
{
    const char  *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    size_t       len = 0;
    const char  *port = port_of(url, &len);
    bool         is_set = config && *config == '/';
    char        *path, *key = NULL;
    struct fault why;

    if (!port || (!is_set && !home))
        return NULL;
    if (asprintf(&path, "%s%s/millrace/%.*s.key", is_set ? config : home, is_set ? "" : "/.config", (int)len, port) < 0)
        abort();
    if (is_ours_alone(path) && textfile_read_key(path, &key, &why))
        key = NULL;
    free(path);
    return key;
}
