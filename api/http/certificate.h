/* SPDX-License-Identifier: Apache-2.0 */
/* certificate.h - the gateway's TLS certificate and key, read from PEM files and reloaded when they change.
 * A connection keeps the certificate that it began with. */
#ifndef MILLRACE_CERTIFICATE_H
#define MILLRACE_CERTIFICATE_H

#include <gnutls/abstract.h>

#include "common/err.h"

struct certificate {
    int              refs;
    gnutls_pcert_st *chain; /* the leaf first */
    unsigned         count;
    gnutls_privkey_t key;
};

struct certificate *certificate_ref(struct certificate *c);
void                certificate_unref(struct certificate *c); /* accepts NULL */

struct pem_files;

/* The paths are borrowed until pem_files_close. key: NULL or "" if the key is in the certificate's file.
 * ERR_CONFIG: the files are unreadable or do not match, or the certificate is not valid now. */
enum err pem_files_open(const char *certificate, const char *key, struct pem_files **out, struct fault *why) MUST_CHECK;
void     pem_files_close(struct pem_files *f); /* accepts NULL */

struct certificate *pem_files_current(const struct pem_files *f); /* borrowed */

/* Reloads changed files; call it about once a second. Unusable files are logged, and the current certificate stays. */
void pem_files_poll(struct pem_files *f);

#endif
