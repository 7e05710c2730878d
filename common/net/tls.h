/* SPDX-License-Identifier: Apache-2.0 */
/* tls.h - TLS for the non-blocking connections to RabbitMQ and Redis. The process must ignore SIGPIPE.
 *
 * The first reads and writes perform the handshake, so a read may need a writable socket and a write a readable one.
 * Always poll for reading, and also for writing if tls_wants_write. */
#ifndef MILLRACE_TLS_H
#define MILLRACE_TLS_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* Paths of PEM files; NULL or "" if unset. They are read for each connection, so renewal needs no restart. */
struct tls_files {
    const char *authorities; /* trusted CAs; default: the system's */
    const char *certificate; /* client certificate with its chain */
    const char *key;         /* default: in the certificate's file */
};

struct tls;

/* Checks the files at start-up. ERR_CONFIG if one is unusable. */
enum err tls_check(const struct tls_files *files, struct fault *why) MUST_CHECK;

/* Starts TLS (1.2 or later) on a connected socket, which the caller still owns. The server must present a valid
 * certificate for host, a name or an IP address. files and host are borrowed. */
enum err tls_open(const struct tls_files *files, const char *host, int fd, struct tls **out,
                  struct fault *why) MUST_CHECK;
void     tls_free(struct tls *t); /* accepts NULL */

/* Like recv and send: -1 with EAGAIN if the call would block; a read returns 0 at the end of the stream. After any
 * other error, tls_reason describes it. Retry a blocked write with the same bytes; more may be appended. */
ssize_t     tls_read(struct tls *t, void *out, size_t size);
ssize_t     tls_write(struct tls *t, const void *bytes, size_t len);
const char *tls_reason(const struct tls *t);

bool tls_wants_write(const struct tls *t);
bool tls_has_more(const struct tls *t); /* decrypted bytes are buffered, which poll does not report */

#endif
