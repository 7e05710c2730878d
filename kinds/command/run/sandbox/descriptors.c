/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.c - sendmsg and recvmsg with SCM_RIGHTS. */
#include "kinds/command/run/sandbox/descriptors.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>

union control {
    struct cmsghdr header; /* for alignment */
    char           space[CMSG_SPACE(DESCRIPTORS_MAX * sizeof(int))];
};

bool descriptors_send(int socket, const char *text, size_t len, const int *fds, int count)
{
    union control control = {.space = {0}};
    size_t        bytes = (size_t)count * sizeof *fds;
    struct iovec  part = {(void *)text, len};
    struct msghdr m = {.msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_SPACE(bytes)};

    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    control.header.cmsg_len = CMSG_LEN(bytes);
    memcpy(CMSG_DATA(&control.header), fds, bytes);
    errno = EAGAIN; /* if only a part is sent */
    return sendmsg(socket, &m, MSG_NOSIGNAL) == (ssize_t)len;
}

int descriptors_receive(int socket)
{
    union control control = {.space = {0}};
    char          byte;
    int           fd = -1;
    struct iovec  part = {&byte, 1};
    struct msghdr m = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = CMSG_LEN(sizeof fd)};

    if (recvmsg(socket, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT) > 0 && control.header.cmsg_type == SCM_RIGHTS)
        memcpy(&fd, CMSG_DATA(&control.header), sizeof fd);
    return fd;
}
