/* SPDX-License-Identifier: Apache-2.0 */
#include "common/s3/credentials.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"

struct s3_credentials {
    const char *id, *secret, *token;
};

enum err s3_credentials_open(const char *source, struct s3_credentials **out, struct fault *why)
{
    struct s3_credentials c = {getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"),
                               getenv("AWS_SESSION_TOKEN")};

    if (strcmp(source, "environment") != 0)
        return fault_set(why, ERR_CONFIG, "the source of credentials must be environment");
    if (!c.id || !c.secret)
        return fault_set(why, ERR_CONFIG,
                         "the credentials from environment need AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    *out = xmemdup(&c, sizeof c);
    return ERR_OK;
}

void s3_credentials_close(struct s3_credentials *c) { free(c); }

enum err s3_credentials_get(struct s3_credentials *c, const struct s3_retry *retry, struct s3_key *out,
                            struct fault *why)
{
    (void)retry, (void)why;
    *out = (struct s3_key){xstrdup(c->id), xstrdup(c->secret), xstrdup(c->token ? c->token : ""), WALL_MAX_MS};
    return ERR_OK;
}

void s3_credentials_doubt(struct s3_credentials *c) { (void)c; }

void s3_key_free(struct s3_key *key)
{
    free(key->id);
    free(key->secret);
    free(key->token);
    *key = (struct s3_key){0};
}
