/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h - libmicrohttpd as the gateway sets it up, for the floors that speak HTTP. */
#ifndef MILLRACE_LOADTEST_LISTENER_H
#define MILLRACE_LOADTEST_LISTENER_H

#include <microhttpd.h>

/* Listens on a free loopback port and prints the port. The caller polls and runs the daemon. Exits on failure. */
struct MHD_Daemon *listener_start(MHD_AccessHandlerCallback on_access, void *ctx);

#endif
