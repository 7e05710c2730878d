/* SPDX-License-Identifier: Apache-2.0 */
/* peer.h - which user has a TCP socket of this host, according to the kernel. */
#ifndef MILLRACE_PEER_H
#define MILLRACE_PEER_H

#include <sys/socket.h>
#include <sys/types.h>

/* Sets *uid to the owner of the other end of the connection fd. Returns false with errno set if there is none: ENOENT
 * if that end is on another host, has been closed, or has not been accepted yet. */
[[nodiscard]] bool peer_uid(int fd, uid_t *uid);

/* The same for the socket that would accept a connection to this IPv4 or IPv6 address and port. */
[[nodiscard]] bool listener_uid(const struct sockaddr *address, uid_t *uid);

#endif
