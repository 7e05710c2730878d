/* SPDX-License-Identifier: Apache-2.0 */
/* listener.c - starts libmicrohttpd for the floors. */
#include "loadtest/listener.h"

#include <netinet/in.h>
#include <stdio.h>

#include "loadtest/tool.h"

#define CONNECTION_BYTES 32768 /* per connection, as in the gateway */

struct MHD_Daemon *listener_start(MHD_AccessHandlerCallback on_access, void *ctx)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    struct MHD_Daemon *daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_TURBO, 0, NULL, NULL, on_access, ctx, MHD_OPTION_SOCK_ADDR, (struct sockaddr *)&at,
        MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES, MHD_OPTION_END);

    if (!daemon)
        tool_die("cannot listen");
    printf("%d\n", MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port);
    fflush(stdout);
    return daemon;
}
