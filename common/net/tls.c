/* SPDX-License-Identifier: Apache-2.0 */
/* tls.c - a non-blocking TLS client on OpenSSL. */
#include "common/net/tls.h"

#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"

struct tls {
    SSL *ssl;
    bool read_wants_write, write_wants_write;
    bool has_received; /* data arrived after the handshake */
    char host[256];
    char reason[512];
};

/* Keeps OpenSSL from prompting for a key's password on the terminal. */
static int no_password(char *out, int size, int is_writing, void *ctx)
{
    (void)is_writing;
    (void)ctx;
    if (size > 0)
        *out = 0;
    return -1;
}

static enum err refuse_file(const char *file, const char *what, struct fault *why)
{
    if (access(file, R_OK))
        return fault_set(why, ERR_CONFIG, "%s: %s", file, strerror(errno));
    return fault_set(why, ERR_CONFIG, "%s has no %s", file, what);
}

static enum err use_files(SSL_CTX *context, const struct tls_files *files, struct fault *why)
{
    const char *authorities = files->authorities, *certificate = files->certificate, *key = files->key;

    if (!authorities || !*authorities)
        SSL_CTX_set_default_verify_paths(context);
    else if (!SSL_CTX_load_verify_locations(context, authorities, NULL))
        return refuse_file(authorities, "certificate of an authority in PEM form", why);
    if (!certificate || !*certificate)
        return key && *key ? fault_set(why, ERR_CONFIG, "%s is a key without a certificate: name that too", key)
                           : ERR_OK;
    if (!key || !*key)
        key = certificate;
    if (SSL_CTX_use_certificate_chain_file(context, certificate) != 1)
        return refuse_file(certificate, "certificate in PEM form", why);
    if (SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM) != 1)
        return refuse_file(key, "private key in PEM form, without a password, that belongs to the certificate", why);
    return ERR_OK;
}

static enum err make_context(const struct tls_files *files, SSL_CTX **out, struct fault *why)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    enum err e;

    if (!context)
        return fault_set(why, ERR_CONFIG, "OpenSSL cannot be used: is its configuration in order?");
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_mode(context,
                     SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS);
    /* AMQP and RESP messages carry their lengths, so truncation is detected without close_notify. */
    SSL_CTX_set_options(context, SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_RENEGOTIATION);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    SSL_CTX_set_default_passwd_cb(context, no_password);
    e = use_files(context, files, why);
    ERR_clear_error();
    if (e)
        SSL_CTX_free(context);
    else
        *out = context;
    return e;
}

enum err tls_check(const struct tls_files *files, struct fault *why)
{
    SSL_CTX *context = NULL;
    enum err e = make_context(files, &context, why);

    if (!e)
        SSL_CTX_free(context);
    return e;
}

/* Requires a certificate for host. A host name, unlike an IP address, is also sent as SNI. */
static bool expect_host(SSL *ssl, const char *host)
{
    X509_VERIFY_PARAM *param = SSL_get0_param(ssl);

    if (X509_VERIFY_PARAM_set1_ip_asc(param, host))
        return true;
    return X509_VERIFY_PARAM_set1_host(param, host, 0) && SSL_set_tlsext_host_name(ssl, host);
}

enum err tls_open(const struct tls_files *files, const char *host, int fd, struct tls **out, struct fault *why)
{
    SSL_CTX    *context = NULL;
    struct tls *t;
    enum err    e = make_context(files, &context, why);

    if (e)
        return e;
    t = xcalloc(1, sizeof *t);
    snprintf(t->host, sizeof t->host, "%s", host);
    t->ssl = SSL_new(context);
    SSL_CTX_free(context); /* the connection has its own reference */
    if (!t->ssl || !expect_host(t->ssl, host) || !SSL_set_fd(t->ssl, fd)) {
        tls_free(t);
        ERR_clear_error();
        return fault_set(why, ERR_CONFIG, "no certificate can be for the host '%s'", host);
    }
    SSL_set_connect_state(t->ssl);
    *out = t;
    return ERR_OK;
}

void tls_free(struct tls *t)
{
    if (!t)
        return;
    SSL_free(t->ssl);
    free(t);
}

static void explain_certificate(struct tls *t, long result)
{
    const char *advice = "";

    switch (result) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        advice = ": renew it on the server";
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        advice = ": compare the clocks of both hosts";
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        advice = ": use a name in the URL that the certificate has";
        break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
        advice = ": its authority is not trusted here; MILLRACE_TLS_CA_FILE names a file with those that are";
        break;
    default:
        break;
    }
    snprintf(t->reason, sizeof t->reason, "the server's certificate is refused for '%s': %s%s", t->host,
             X509_verify_cert_error_string(result), advice);
}

#define ADVICE_WANTED ": the server may want a certificate; MILLRACE_TLS_CLIENT_CERT_FILE names the file with ours"

static const char *advice_of(int reason)
{
    switch (reason) {
    case SSL_R_WRONG_VERSION_NUMBER:
        return ": no TLS on this port? That of RabbitMQ is usually 5671";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
        return ADVICE_WANTED;
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
        return ": the server refuses our certificate, that of MILLRACE_TLS_CLIENT_CERT_FILE";
    default:
        return "";
    }
}

static void explain(struct tls *t, int system_error)
{
    unsigned long error = ERR_peek_last_error();
    long          result = SSL_get_verify_result(t->ssl);
    const char   *text = ERR_reason_error_string(error);

    if (ERR_GET_REASON(error) == SSL_R_CERTIFICATE_VERIFY_FAILED && result != X509_V_OK)
        explain_certificate(t, result);
    else if (text)
        snprintf(t->reason, sizeof t->reason, "encryption failed: %s%s", text, advice_of(ERR_GET_REASON(error)));
    else /* TLS 1.3 rejects a client after the handshake, and the reset may arrive before the alert */
        snprintf(t->reason, sizeof t->reason, "%s%s", system_error ? strerror(system_error) : "closed by the peer",
                 SSL_is_init_finished(t->ssl) && !t->has_received ? ADVICE_WANTED : "");
}

/* Translates n, the result of SSL_read or SSL_write, to the conventions of recv. */
static ssize_t translate(struct tls *t, int n, bool *wants_write)
{
    int system_error = errno;
    int error = n > 0 ? SSL_ERROR_NONE : SSL_get_error(t->ssl, n);

    *wants_write = error == SSL_ERROR_WANT_WRITE;
    if (error == SSL_ERROR_NONE)
        return n;
    if (error == SSL_ERROR_ZERO_RETURN)
        return 0;
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        errno = EAGAIN;
        return -1;
    }
    explain(t, system_error);
    ERR_clear_error();
    errno = EPROTO;
    return -1;
}

ssize_t tls_read(struct tls *t, void *out, size_t size)
{
    ssize_t n;

    errno = 0;
    ERR_clear_error(); /* other OpenSSL users in this process may have left errors */
    n = translate(t, SSL_read(t->ssl, out, size < INT_MAX ? (int)size : INT_MAX), &t->read_wants_write);
    t->has_received |= n > 0;
    return n;
}

ssize_t tls_write(struct tls *t, const void *bytes, size_t len)
{
    ssize_t n;

    errno = 0;
    ERR_clear_error();
    n = translate(t, SSL_write(t->ssl, bytes, len < INT_MAX ? (int)len : INT_MAX), &t->write_wants_write);
    if (n)
        return n;
    snprintf(t->reason, sizeof t->reason, "closed by the peer"); /* in the handshake */
    errno = EPROTO;
    return -1;
}

const char *tls_reason(const struct tls *t) { return t->reason; }

bool tls_wants_write(const struct tls *t) { return t->read_wants_write || t->write_wants_write; }

bool tls_has_more(const struct tls *t) { return SSL_pending(t->ssl) > 0; }
