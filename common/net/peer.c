/* SPDX-License-Identifier: Apache-2.0 */
/* peer.c - looks up one socket through sock_diag(7). Unlike a search of /proc/net/tcp, that takes the same few
 * microseconds however many connections the host has. */
#include "common/net/peer.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#define LOOPBACK_INDEX 1 /* also finds a socket that is bound to that device */

static void put_address(const struct sockaddr *from, __be32 host[static 4], __be16 *port)
{
    if (from->sa_family == AF_INET6) {
        struct sockaddr_in6 v6;

        memcpy(&v6, from, sizeof v6);
        memcpy(host, &v6.sin6_addr, sizeof v6.sin6_addr);
        *port = v6.sin6_port;
    } else {
        struct sockaddr_in v4;

        memcpy(&v4, from, sizeof v4);
        *host = v4.sin_addr.s_addr;
        *port = v4.sin_port;
    }
}

/* The owner of the socket at `local` that is connected to `remote`, or that listens if remote is NULL. */
static bool find_owner(const struct sockaddr *local, const struct sockaddr *remote, uid_t *uid)
{
    struct {
        struct nlmsghdr         head;
        struct inet_diag_req_v2 body;
    } question = {{.nlmsg_len = sizeof question, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
                  {.sdiag_family = (__u8)local->sa_family,
                   .sdiag_protocol = IPPROTO_TCP,
                   .id = {.idiag_if = LOOPBACK_INDEX, .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
    struct {
        struct nlmsghdr head;
        union {
            struct inet_diag_msg socket;
            struct nlmsgerr      failure;
        };
    } answer = {};
    int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG), error = 0;

    if (fd < 0)
        return false;
    put_address(local, question.body.id.idiag_src, &question.body.id.idiag_sport);
    if (remote)
        put_address(remote, question.body.id.idiag_dst, &question.body.id.idiag_dport);
    /* The kernel answers during send(). It reports uid 0 for a socket that no process has open, and a listener in
     * place of a connection that is gone; either would let a caller pass as somebody else. */
    if (send(fd, &question, sizeof question, 0) < 0 || recv(fd, &answer, sizeof answer, 0) < 0)
        error = errno;
    else if (answer.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        error = answer.failure.error ? -answer.failure.error : EPROTO;
    else if (!answer.socket.idiag_inode || (answer.socket.idiag_state == TCP_LISTEN) != !remote)
        error = ENOENT;
    else
        *uid = answer.socket.idiag_uid;
    close(fd);
    errno = error;
    return !error;
}

bool peer_uid(int fd, uid_t *uid)
{
    struct sockaddr_storage ours = {}, theirs = {};
    socklen_t               our_bytes = sizeof ours, their_bytes = sizeof theirs;

    return !getsockname(fd, (struct sockaddr *)&ours, &our_bytes) &&
           !getpeername(fd, (struct sockaddr *)&theirs, &their_bytes) &&
           find_owner((struct sockaddr *)&theirs, (struct sockaddr *)&ours, uid);
}

bool listener_uid(const struct sockaddr *address, uid_t *uid) { return find_owner(address, nullptr, uid); }
