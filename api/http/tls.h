/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - what a connection with TLS needs beside libmicrohttpd, which does the rest.
 *
 * Plain HTTP that comes on such a connection gets a plain answer that names the mistake.
 */
#ifndef MILLRACE_HTTP_TLS_H
#define MILLRACE_HTTP_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "api/http/certificate.h"

#define SECURE_PRIORITIES "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1" /* TLS 1.2 and later, as GnuTLS writes it */

struct secure;

/* Of a new connection, before its handshake. certificate is borrowed: the connection has a share in it. on_silence is
 * called each time that the handshake has to wait for the client. */
struct secure *secure_new(gnutls_session_t session, int fd, struct certificate *certificate,
                          void (*on_silence)(void *ctx), void *ctx);
void           secure_free(struct secure *s); /* when the session is no more; accepts NULL */

/* For the handshake: the certificate that secure_new was given. */
gnutls_certificate_retrieve_function2 secure_certificate;

/* As send, without waiting: -1 with EAGAIN when the socket takes nothing now. The next call has the same bytes then. */
ssize_t secure_send(struct secure *s, const void *bytes, size_t len);
void    secure_end(struct secure *s); /* tells the client that nothing more comes */

#endif
