/* SPDX-License-Identifier: Apache-2.0 */
/* seal.c - signs a job's command line with the secret of its voucher. */
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "common/hex.h"
#include "common/str.h"
#include "common/voucher/voucher.h"

#define NUMBERS_AT (JOB_ID_BYTES + SHA256_HEX_BYTES - 1)

char *seal_make(const struct voucher *v, const char *const *words, const char *separator, const char *numbers)
{
    struct buf    text = {0};
    unsigned char raw[SHA256_DIGEST_LENGTH];
    char          hex[SHA256_HEX_BYTES];

    buf_append(&text, numbers, strlen(numbers) + 1);
    buf_append(&text, separator, strlen(separator) + 1);
    for (; *words; words++)
        buf_append(&text, *words, strlen(*words) + 1);
    if (!HMAC(EVP_sha256(), v->secret, (int)strlen(v->secret), (const unsigned char *)text.data, text.len, raw, NULL))
        abort(); /* no memory */
    buf_free(&text);
    hex_write(hex, raw, sizeof raw);
    return xprintf("%s.%s%s", v->id, hex, numbers);
}

const char *seal_read(const char *seal, char id[JOB_ID_BYTES])
{
    snprintf(id, JOB_ID_BYTES, "%.*s", JOB_ID_BYTES - 1, seal);
    return strlen(seal) >= NUMBERS_AT && job_id_is_valid(id) ? seal + NUMBERS_AT : NULL;
}

bool seal_is_valid(const char *seal, const struct voucher *v, const char *const *words, const char *separator)
{
    char *right = strlen(seal) >= NUMBERS_AT ? seal_make(v, words, separator, seal + NUMBERS_AT) : NULL;
    bool  is_valid = right && !CRYPTO_memcmp(seal, right, NUMBERS_AT);

    free(right);
    return is_valid;
}
