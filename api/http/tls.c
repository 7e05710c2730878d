/* SPDX-License-Identifier: Apache-2.0 */
/* tls.c - hooks into the reads and the handshake of libmicrohttpd's GnuTLS session. */
#include "api/http/tls.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/buf.h"

#define FIRST_LETTER 'A' /* an HTTP request begins with a letter, a TLS handshake with byte 22 */

struct https {
    gnutls_session_t    session;
    struct certificate *certificate;
    int                 fd;
    bool                has_begun;      /* bytes have arrived */
    bool                is_established; /* the client's Finished message has arrived */
    void (*on_wait)(void *ctx);
    void *ctx;
};

/* Responds as request_fail would. Drains the socket first: unread bytes would cause a reset, losing the response. */
static void refuse_plain(int fd)
{
    static const char answer[] =
        "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json\r\n\r\n"
        "{\"type\":\"urn:millrace:error:bad-request\",\"title\":\"the request cannot be understood\",\"status\":400,"
        "\"code\":\"bad-request\",\"detail\":\"this port speaks HTTPS: its URL begins with https://\"}\n";
    char dropped[4096];

    while (recv(fd, dropped, sizeof dropped, MSG_DONTWAIT) > 0)
        continue;
    if (send(fd, answer, sizeof answer - 1, MSG_DONTWAIT | MSG_NOSIGNAL) > 0)
        shutdown(fd, SHUT_WR);
}

static struct https *https_of(gnutls_session_t session)
{
    gnutls_transport_ptr_t receiver, sender;

    gnutls_transport_get_ptr2(session, &receiver, &sender);
    return receiver;
}

static int on_finished(gnutls_session_t session, unsigned type, unsigned when, unsigned is_incoming,
                       const gnutls_datum_t *message)
{
    (void)type, (void)when, (void)message;
    https_of(session)->is_established |= is_incoming;
    return 0;
}

static ssize_t on_pull(gnutls_transport_ptr_t ctx, void *out, size_t len)
{
    struct https *s = ctx;
    ssize_t       got = recv(s->fd, out, len, 0);

    if (got > 0 && !s->has_begun && *(const char *)out >= FIRST_LETTER) {
        refuse_plain(s->fd);
        return 0; /* the handshake fails */
    }
    s->has_begun |= got > 0;
    if (got < 0 && errno == EAGAIN && !s->is_established) {
        s->on_wait(s->ctx);
        errno = EAGAIN;
    }
    return got;
}

struct https *https_new(gnutls_session_t session, int fd, struct certificate *certificate, void (*on_wait)(void *ctx),
                        void *ctx)
{
    struct https *s = xcalloc(1, sizeof *s);

    *s = (struct https){
        .session = session, .fd = fd, .certificate = certificate_ref(certificate), .on_wait = on_wait, .ctx = ctx};
    gnutls_transport_set_ptr2(session, s, (gnutls_transport_ptr_t)(intptr_t)fd); /* GnuTLS still writes to fd */
    gnutls_transport_set_pull_function(session, on_pull);
    gnutls_handshake_set_hook_function(session, GNUTLS_HANDSHAKE_FINISHED, GNUTLS_HOOK_POST, on_finished);
    return s;
}

void https_free(struct https *s)
{
    if (!s)
        return;
    certificate_unref(s->certificate);
    free(s);
}

int https_certificate(gnutls_session_t session, const gnutls_datum_t *authorities, int authority_count,
                      const gnutls_pk_algorithm_t *algorithms, int algorithm_count, gnutls_pcert_st **chain,
                      unsigned *count, gnutls_privkey_t *key)
{
    struct certificate *c = https_of(session)->certificate;

    (void)authorities, (void)authority_count, (void)algorithms, (void)algorithm_count;
    *chain = c->chain;
    *count = c->count;
    *key = c->key;
    return 0;
}

ssize_t https_send(struct https *s, const void *bytes, size_t len)
{
    ssize_t sent = gnutls_record_send(s->session, bytes, len);

    if (sent >= 0)
        return sent;
    errno = gnutls_error_is_fatal((int)sent) ? EPROTO : EAGAIN;
    return -1;
}

void https_end(struct https *s) { (void)gnutls_bye(s->session, GNUTLS_SHUT_WR); }
