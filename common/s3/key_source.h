/* SPDX-License-Identifier: Apache-2.0 */
/* key_source.h - where credentials come from. credentials.c chooses one source and never asks another. */
#ifndef MILLRACE_S3_KEY_SOURCE_H
#define MILLRACE_S3_KEY_SOURCE_H

#include <stdlib.h>

#include "common/s3/credentials.h"

struct s3_fetch {
    const char        *place; /* what `locate` found */
    const atomic_bool *is_cancelled;
    int64_t            silence_ms;
};

struct s3_key_source {
    const char *name;
    bool        is_local;  /* fetch uses no network, so it is tried at the opening */
    int64_t     reread_ms; /* a key is renewed after this time at the latest */

    /* Checks the variables that the source needs, and appends its URL or path. Uses no network. ERR_CONFIG. NULL: there
     * is no such place. */
    enum err (*locate)(struct buf *place, struct fault *why);

    /* ERR_BUCKET_DOWN: it may succeed later. A fault quotes no key and no token. */
    enum err (*fetch)(const struct s3_fetch *f, struct s3_key *out, struct fault *why);
};

extern const struct s3_key_source s3_from_environment, s3_from_file, s3_from_nowhere;        /* key_local.c */
extern const struct s3_key_source s3_from_web_identity, s3_from_container, s3_from_instance; /* key_remote.c */

/* Copies the texts. token may be NULL. */
struct s3_key s3_key_of(const char *id, const char *secret, const char *token, int64_t expires_ms);

/* The value of an environment variable, or `otherwise` if it is unset or empty. */
static inline const char *s3_variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value && *value ? value : otherwise;
}

#endif
