/* SPDX-License-Identifier: Apache-2.0 */
/* moved.h - lets a running process follow servers that have got another address, so that its jobs go on.
 *
 * The file has lines "OLDHOST:PORT NEWHOST:PORT", with IPv6 addresses in brackets. It is read for each lookup, and may
 * be missing. The new host replaces the old one for the check of the server's certificate too.
 */
#ifndef MILLRACE_MOVED_H
#define MILLRACE_MOVED_H

#include <stddef.h>

#define MOVED_ADDRESS_BYTES 272 /* a host, with brackets and port */

/* Names the file for the whole process; call it before any thread starts. path: borrowed for good; "" for none. */
void moved_use_file(const char *path);

/* A server's configured HOST:PORT, by which it is looked up however often it moves. Starts zeroed. */
struct moved_origin {
    char address[MOVED_ADDRESS_BYTES];
};

/* Replaces host, a buffer of size bytes, and *port if that server has moved. The first call keeps them in origin. */
void moved_follow(struct moved_origin *origin, char *host, size_t size, int *port);

/* Returns SCHEME://HOST:PORT[/..] with the server's new address (owned), or NULL if it has not moved. */
char *moved_url(const char *url);

#endif
