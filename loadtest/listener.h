/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h - libmicrohttpd as the gateway sets it up, for the floors that speak HTTP. */
#ifndef MILLRACE_LOADTEST_LISTENER_H
#define MILLRACE_LOADTEST_LISTENER_H

#include <microhttpd.h>

/* On a free port of loopback, which it prints; the caller polls and runs it. A failure ends the program. */
struct MHD_Daemon *listener_start(MHD_AccessHandlerCallback on_access, void *ctx);

#endif
