/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - TLS for the connections to our servers, on sockets that never block.
 *
 * The process must ignore SIGPIPE.
 *
 * The handshake is part of the first reads and writes. So a read may have to wait until the socket takes something, and
 * a write until something comes: after each round poll for reading, and for writing if tls_wants_write.
 */
#ifndef MILLRACE_TLS_H
#define MILLRACE_TLS_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* Names of PEM files; NULL or "": none. They are read for each connection, so renewed ones need no restart. */
struct tls_files {
    const char *authorities; /* that a server's certificate may come from; none: those that this system trusts */
    const char *certificate; /* with its chain, for servers that want one */
    const char *key;         /* none: it is in the file of the certificate */
};

struct tls;

/* For the start of a program: ERR_CONFIG when one of the files cannot be used. */
enum err tls_check(const struct tls_files *files, struct fault *why) MUST_CHECK;

/* Puts TLS (1.2 or later) on a connected socket, which stays the caller's. The server must show a valid certificate for
 * host, a name or an IP address. files and host are borrowed. */
enum err tls_open(const struct tls_files *files, const char *host, int fd, struct tls **out,
                  struct fault *why) MUST_CHECK;
void     tls_free(struct tls *t); /* accepts NULL */

/* As recv and send: -1 with EAGAIN when it has to wait, 0 (of a read) at the end of the stream. After any other errno
 * tls_reason has a sentence for the log. A write that has to wait is repeated with the same bytes, and more may follow
 * them. */
ssize_t     tls_read(struct tls *t, void *out, size_t room);
ssize_t     tls_write(struct tls *t, const void *bytes, size_t len);
const char *tls_reason(const struct tls *t);

bool tls_wants_write(const struct tls *t);
bool tls_has_more(const struct tls *t); /* was received, and not yet read: the socket does not show it */

#endif
