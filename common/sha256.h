/* SPDX-License-Identifier: Apache-2.0 */
/* sha256.h - incremental SHA-256. The digest of a program's archive is the program's id. */
#ifndef MILLRACE_SHA256_H
#define MILLRACE_SHA256_H

#include <stddef.h>

#define SHA256_HEX_BYTES 65 /* lower-case hex and a NUL */

struct sha256;

struct sha256 *sha256_new(void);
void           sha256_add(struct sha256 *s, const void *bytes, size_t len);

/* Writes the digest. Only sha256_free may follow. */
void sha256_hex(struct sha256 *s, char out[SHA256_HEX_BYTES]);
void sha256_free(struct sha256 *s); /* accepts NULL */

#endif
