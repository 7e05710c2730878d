/* SPDX-License-Identifier: Apache-2.0 */
/* certificate.c - loads certificates with GnuTLS, and watches their files. */
#include "api/http/certificate.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/sys/file_watch.h"

struct pem_files {
    const char         *paths[2]; /* certificate and key */
    struct file_watch   watches[2];
    bool                has_changed;         /* at the last poll */
    bool                has_new_certificate; /* its file has changed, and was not read since */
    struct certificate *current;
};

struct certificate *certificate_ref(struct certificate *c)
{
    c->refs++;
    return c;
}

void certificate_unref(struct certificate *c)
{
    if (!c || --c->refs)
        return;
    for (unsigned i = 0; i < c->count; i++)
        gnutls_pcert_deinit(&c->chain[i]);
    gnutls_privkey_deinit(c->key);
    free(c->chain);
    free(c);
}

static enum err refuse_files(const char *const paths[2], int error, struct fault *why)
{
    for (int i = 0; i < 2; i++)
        if (access(paths[i], R_OK))
            return fault_set(why, ERR_CONFIG, "%s: %s", paths[i], strerror(errno));
    if (error == GNUTLS_E_CERTIFICATE_KEY_MISMATCH)
        return fault_set(why, ERR_CONFIG, "the key in %s does not belong to the certificate in %s", paths[1], paths[0]);
    return fault_set(why, ERR_CONFIG,
                     "%s and %s must be a certificate and its key, without a password, in PEM form: %s", paths[0],
                     paths[1], gnutls_strerror(error));
}

static enum err check_time(gnutls_x509_crt_t certificate, const char *path, struct fault *why)
{
    int64_t now = wall_ms(), from = gnutls_x509_crt_get_activation_time(certificate) * INT64_C(1000),
            until = gnutls_x509_crt_get_expiration_time(certificate) * INT64_C(1000);
    char date[WALL_TEXT_BYTES];

    if (until < now) {
        wall_format(until, date);
        return fault_set(why, ERR_CONFIG, "the certificate in %s has expired at %s: renew it", path, date);
    }
    if (from > now) {
        wall_format(from, date);
        return fault_set(why, ERR_CONFIG, "the certificate in %s is valid from %s on: is this machine's clock right?",
                         path, date);
    }
    wall_format(until, date);
    log_event(EVENT_CERTIFICATE_READ, LOG_TEXT("file", path), LOG_TEXT("expires", date));
    return ERR_OK;
}

/* Copies chain and key into the types that a handshake needs. */
static struct certificate *convert(gnutls_x509_crt_t *chain, unsigned count, gnutls_x509_privkey_t key)
{
    struct certificate *c = xcalloc(1, sizeof *c);

    c->refs = 1;
    c->chain = xcalloc(count, sizeof *c->chain);
    for (; c->count < count; c->count++)
        if (gnutls_pcert_import_x509(&c->chain[c->count], chain[c->count], 0))
            abort(); /* out of memory */
    if (gnutls_privkey_init(&c->key) || gnutls_privkey_import_x509(c->key, key, GNUTLS_PRIVKEY_IMPORT_COPY))
        abort();
    return c;
}

/* Loads the files as credentials, because GnuTLS then sorts the chain and checks the key. */
static enum err read_certificate(const char *const paths[2], struct certificate **out, struct fault *why)
{
    gnutls_certificate_credentials_t credentials;
    gnutls_x509_crt_t               *chain = NULL;
    gnutls_x509_privkey_t            key = NULL;
    unsigned                         count = 0;
    int                              error;
    enum err                         e;

    if (gnutls_certificate_allocate_credentials(&credentials))
        abort(); /* out of memory */
    error = gnutls_certificate_set_x509_key_file(credentials, paths[0], paths[1], GNUTLS_X509_FMT_PEM);
    if (error >= 0)
        error = gnutls_certificate_get_x509_crt(credentials, 0, &chain, &count);
    if (error >= 0)
        error = gnutls_certificate_get_x509_key(credentials, 0, &key);
    e = error < 0 ? refuse_files(paths, error, why) : check_time(chain[0], paths[0], why);
    if (!e)
        *out = convert(chain, count, key);
    for (unsigned i = 0; i < count; i++)
        gnutls_x509_crt_deinit(chain[i]);
    gnutls_free(chain);
    gnutls_x509_privkey_deinit(key);
    gnutls_certificate_free_credentials(credentials);
    return e;
}

/* Returns true if a file has changed since the last call. */
static bool poll_files(struct pem_files *f)
{
    bool is_new_certificate = file_watch_poll(&f->watches[0], f->paths[0]);

    f->has_new_certificate |= is_new_certificate;
    return file_watch_poll(&f->watches[1], f->paths[1]) || is_new_certificate;
}

enum err pem_files_open(const char *certificate, const char *key, struct pem_files **out, struct fault *why)
{
    struct pem_files *f = xcalloc(1, sizeof *f);
    enum err          e;

    f->paths[0] = certificate;
    f->paths[1] = key && *key ? key : certificate;
    file_watch_start(&f->watches[0], f->paths[0]);
    file_watch_start(&f->watches[1], f->paths[1]);
    e = read_certificate(f->paths, &f->current, why);
    if (e)
        pem_files_close(f);
    else
        *out = f;
    return e;
}

void pem_files_close(struct pem_files *f)
{
    if (!f)
        return;
    certificate_unref(f->current);
    free(f);
}

struct certificate *pem_files_current(const struct pem_files *f) { return f->current; }

/* Logs a file that was replaced outside its mount. Returns true if only the old certificate could be read, which would
 * be logged as a renewal. */
static bool report_replaced(const struct pem_files *f)
{
    if (f->watches[0].is_replaced) {
        log_event(EVENT_CERTIFICATE_REFUSED, LOG_TEXT("reason", "the certificate's file" FILE_WATCH_REPLACED));
        return true;
    }
    if (f->watches[1].is_replaced)
        log_event(EVENT_CERTIFICATE_REFUSED, LOG_TEXT("reason", "the key's file" FILE_WATCH_REPLACED));
    return f->watches[1].is_replaced && !f->has_new_certificate;
}

void pem_files_poll(struct pem_files *f)
{
    bool                had_changed = f->has_changed;
    struct certificate *renewed;
    struct fault        why;

    f->has_changed = poll_files(f);
    if (f->has_changed || !had_changed)
        return; /* waits for a poll without a change: the second file may still be written */
    if (report_replaced(f))
        return;
    f->has_new_certificate = false;
    if (read_certificate(f->paths, &renewed, &why)) {
        log_event(EVENT_CERTIFICATE_REFUSED, LOG_TEXT("reason", why.detail));
        return;
    }
    certificate_unref(f->current);
    f->current = renewed;
}
