/* SPDX-License-Identifier: Apache-2.0 */
/* sha256.c - wraps libcrypto, which uses the CPU's SHA instructions. */
#include "common/sha256.h"

#include <openssl/evp.h>
#include <stdlib.h>

#include "common/hex.h"

#define DIGEST_BYTES 32

struct sha256 *sha256_new(void)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();

    if (!ctx || !EVP_DigestInit_ex(ctx, EVP_sha256(), NULL))
        abort(); /* no memory, or a libcrypto without SHA-256 */
    return (struct sha256 *)ctx;
}

void sha256_add(struct sha256 *s, const void *bytes, size_t len) { EVP_DigestUpdate((EVP_MD_CTX *)s, bytes, len); }

void sha256_hex(struct sha256 *s, char out[SHA256_HEX_BYTES])
{
    unsigned char raw[DIGEST_BYTES];

    EVP_DigestFinal_ex((EVP_MD_CTX *)s, raw, NULL);
    hex_write(out, raw, DIGEST_BYTES);
}

void sha256_free(struct sha256 *s) { EVP_MD_CTX_free((EVP_MD_CTX *)s); }
