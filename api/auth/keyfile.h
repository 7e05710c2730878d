/* SPDX-License-Identifier: Apache-2.0 */
/* keyfile.h - reads a file of API keys with their roles and limits. docs/reference/access.md has the syntax. */
#ifndef MILLRACE_KEYFILE_H
#define MILLRACE_KEYFILE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/job/pool.h"

#define KEY_HASH_DIGITS 64
#define KEY_MARK_BYTES 8

enum role {
    ROLE_SUBMIT, /* submits jobs; sees and changes only its own */
    ROLE_READ,   /* sees all, changes nothing */
    ROLE_ADMIN,
    ROLE_WORKER, /* blobs, and nothing else */
    ROLE_COUNT
};

/* The limits of a key (quota.h); 0: no limit. */
struct quota {
    int64_t rate, window_s; /* requests per window */
    int64_t waiting;        /* jobs */
    int64_t bytes;          /* stored */
};

struct key {
    char          hash[KEY_HASH_DIGITS + 1]; /* SHA-256 of the key, lower-case hex */
    unsigned char mark[KEY_MARK_BYTES];      /* identifies the key in a session (auth.c) */
    char         *name;                      /* owned; "": none */
    enum role     role;
    struct quota  quota;
    bool          is_plain;   /* the line has no role, and makes an admin that shares_idempotency */
    int64_t       expires_ms; /* wall; 0: never */
    int64_t       weight;     /* the sender's share of the slots */
    int64_t       slots;      /* that the sender's jobs may use at a time; 0: no limit */
    int           line;       /* in the file, from 1 */

    char pools[POOLS_MAX][POOL_BYTES]; /* that the sender's jobs may use */
    int  pool_count;                   /* 0: all */

    char *environments;    /* owned: those that the sender may use whatever their "keys" are, with commas; or NULL */
    bool  has_no_commands; /* the sender may not run listed commands */

    bool shares_idempotency; /* with other such keys, and with callers that need no key */
};

/* Returns the name as in the file; static. */
const char *role_name(enum role role);

enum keyfile_flag {
    KEYFILE_MAY_BE_EMPTY = 1, /* a file without keys is not an error */
    KEYFILE_PROGRAMS_ONLY = 2 /* the keys only admit programs: roles and limits that nothing enforces are errors */
};

/* Reads all keys of a file, in its order. setting: the one that names the file, for messages. flags: keyfile_flag.
 * *keys: owned, *count of them; keys_free releases them. ERR_CONFIG, with the line. */
enum err keyfile_read(const char *setting, const char *path, unsigned flags, struct key **keys, int *count,
                      struct fault *why) MUST_CHECK;
void     keys_free(struct key *keys, int count);

/* For a file that keyfile_read has refused: keeps those of the keys that still have a valid line, with that line's
 * rights, and frees the others. Adds no key. Returns false, and keeps none, if the file cannot be read at all. */
bool keyfile_keep_listed(const char *path, unsigned flags, struct key *keys, int *count);

#endif
