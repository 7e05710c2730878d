/* SPDX-License-Identifier: Apache-2.0 */
/* localkey.c - finds the key and the certificate authority of a local fleet. */
#include "cli/client/localkey.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/net/peer.h"
#include "common/str.h"
#include "common/textfile.h"

#define FIRST_USER 1000 /* lower uids are root and the accounts of services */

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

/* The supervisor of a shared fleet holds an abstract socket, which is visible only where its loopback is. */
static bool is_shared_here(const char *url)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char              *name = address.sun_path + 1;
    size_t             len = 0;
    const char        *port = port_of(url, &len);
    int                fd = port ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1;
    bool               is_bound;

    if (fd < 0)
        return false;
    snprintf(name, sizeof address.sun_path - 1, "millrace-shared-%.*s", (int)len, port);
    len = offsetof(struct sockaddr_un, sun_path) + 1 + strlen(name);
    is_bound = connect(fd, (struct sockaddr *)&address, (socklen_t)len) == 0;
    close(fd);
    return is_bound;
}

struct local_access local_access(const char *url)
{
    struct local_access found = {0};
    char               *path = local_file(url, "key");
    struct fault        why;

    if (path && textfile_read_key(path, &found.key, &why))
        found.key = NULL;
    free(path);
    found.authority = local_file(url, "pem");
    if (!found.authority || is_shared_here(url))
        return found;
    free(found.key);
    free(found.authority);
    return (struct local_access){0};
}

bool local_is_other_user(int fd, uid_t *uid)
{
    struct sockaddr_storage address = {};
    struct sockaddr        *theirs = (struct sockaddr *)&address;

    /* A connection has no owner until it is accepted. That may happen, and the listener may close, between two
     * questions. If the third finds nobody, no process can read what is sent. */
    bool is_known = peer_uid(fd, uid) ||
                    (!getpeername(fd, theirs, &(socklen_t){sizeof address}) && listener_uid(theirs, uid)) ||
                    peer_uid(fd, uid);

    return is_known && *uid >= FIRST_USER && *uid != geteuid();
}
