/* SPDX-License-Identifier: Apache-2.0 */
/* resume.c - lets a resumed request continue before libmicrohttpd reads from its socket.
 *
 * Version 0.9.75 (not 1.0.10) reads first, and closes the connection if it finds a FIN. A client that has only
 * shut down its sending side would get no answer. But before any read, the library runs the handlers of all
 * connections that have a timeout of their own. So a request gets one while it is suspended. It keeps it no longer
 * than needed, since each MHD_run walks these connections. */
#include "api/http/http_impl.h"

static void set_own_timeout(struct request *r, bool has_own)
{
    if (r->has_own_timeout == has_own)
        return;
    r->has_own_timeout = has_own;
    MHD_set_connection_option(r->connection, MHD_CONNECTION_OPTION_TIMEOUT, (unsigned)r->http->config.idle_s + has_own);
}

void resume_prepare(struct request *r) { set_own_timeout(r, true); }

void resume_finish(struct request *r)
{
    if (!MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CONNECTION_SUSPENDED)->suspended)
        set_own_timeout(r, false);
}
