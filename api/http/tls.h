/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - the parts of an HTTPS connection that libmicrohttpd does not provide: a certificate for each connection, a
 * 400 for plain HTTP, notice of a waiting handshake, and direct writes. */
#ifndef MILLRACE_HTTP_TLS_H
#define MILLRACE_HTTP_TLS_H

#include <sys/types.h>

#include "api/http/certificate.h"

#define HTTPS_PRIORITIES "NORMAL:-VERS-TLS1.0:-VERS-TLS1.1" /* TLS 1.2 and later, in GnuTLS's syntax */

/* Call it before the handshake. Takes a reference to certificate. on_wait is called whenever the handshake has to wait
 * for the client. */
struct https *https_new(gnutls_session_t session, int fd, struct certificate *certificate, void (*on_wait)(void *ctx),
                        void *ctx);
void          https_free(struct https *s); /* after the session has ended; accepts NULL */

/* GnuTLS's callback: returns the certificate that https_new was given. */
gnutls_certificate_retrieve_function2 https_certificate;

/* Like a non-blocking send. After -1 with EAGAIN, the next call must pass the same bytes. */
ssize_t https_send(struct https *s, const void *bytes, size_t len);
void    https_end(struct https *s); /* sends close_notify */

#endif
