/* SPDX-License-Identifier: Apache-2.0 */
/* certificate.h - the certificate that the gateway shows, and its key: PEM files, read again when they were renewed.
 *
 * A connection keeps the one that it began with.
 */
#ifndef MILLRACE_CERTIFICATE_H
#define MILLRACE_CERTIFICATE_H

#include <gnutls/abstract.h>

#include "common/err.h"

struct certificate {
    int              users;
    gnutls_pcert_st *chain; /* its own first */
    unsigned         count;
    gnutls_privkey_t key;
};

/* For one more user, who gives it back. */
struct certificate *certificate_share(struct certificate *c);
void                certificate_free(struct certificate *c); /* accepts NULL */

struct pem_files;

/* key NULL or "": it is in the file of the certificate. ERR_CONFIG: they cannot be read, do not fit together, or the
 * certificate is not valid now. */
enum err pem_files_open(const char *certificate, const char *key, struct pem_files **out, struct fault *why) MUST_CHECK;
void     pem_files_close(struct pem_files *f); /* accepts NULL */

struct certificate *pem_files_present(const struct pem_files *f); /* borrowed */

/* To be called every second or so: takes files that were renewed. Those that cannot be used are logged, and the present
 * certificate stays. */
void pem_files_look(struct pem_files *f);

#endif
