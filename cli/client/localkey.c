/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.c - finds the key and the certificate authority of a local fleet. */
#include "cli/client/localkey.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"
#include "common/textfile.h"

/* Returns the port (*len characters) if url names a single gateway on this machine, else NULL. */
static const char *port_of(const char *url, size_t *len)
{
    static const char *const names[] = {"127.0.0.1", "localhost", "[::1]"};
    bool                     is_https = starts_with(url, "https://");
    const char              *host = url + (is_https ? 8 : 7);

    for (size_t i = 0; i < sizeof names / sizeof *names && (is_https || starts_with(url, "http://")); i++) {
        const char *rest = host + strlen(names[i]);

        if (!starts_with(host, names[i]))
            continue;
        rest += *rest == ':';
        *len = strspn(rest, "0123456789");
        if (rest[*len + strspn(rest + *len, "/")])
            return NULL;
        if (*len)
            return rest;
        *len = is_https ? 3 : 2;
        return is_https ? "443" : "80";
    }
    return NULL;
}

static bool is_private(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 && s.st_uid == geteuid() && !(s.st_mode & (S_IRWXG | S_IRWXO));
}

/* Returns the path (owned) if the file exists and is private, else NULL. */
static char *local_file(const char *url, const char *extension)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    size_t      len = 0;
    const char *port = port_of(url, &len);
    bool        is_set = config && *config == '/';
    char       *path;

    if (!port || (!is_set && !home))
        return NULL;
    path =
        xprintf("%s%s/millrace/%.*s.%s", is_set ? config : home, is_set ? "" : "/.config", (int)len, port, extension);
    if (is_private(path))
        return path;
    free(path);
    return NULL;
}

char *local_key(const char *url)
{
    char        *path = local_file(url, "key"), *key = NULL;
    struct fault why;

    if (path && textfile_read_key(path, &key, &why))
        key = NULL;
    free(path);
    return key;
}

char *local_authority(const char *url) { return local_file(url, "pem"); }
