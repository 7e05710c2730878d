/* SPDX-License-Identifier: Apache-2.0 */
/* keyfile.h - the keys that a file lists, and what each may do. docs/operate/keys.md has the form of a line. */
#ifndef MILLRACE_KEYFILE_H
#define MILLRACE_KEYFILE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define KEY_HASH_DIGITS 64
#define KEY_MARK_BYTES 8

enum role {
    ROLE_SUBMIT, /* sends jobs; sees and changes its own */
    ROLE_READ,   /* sees all, changes nothing */
    ROLE_ADMIN,
    ROLE_WORKER, /* blobs, and nothing else */
    ROLE_COUNT
};

/* The limits of a key (quota.h); 0: there is none. */
struct quota {
    int64_t rate, window_s; /* requests in so many seconds */
    int64_t waiting;        /* jobs */
    int64_t bytes;          /* kept */
};

struct key {
    char          hash[KEY_HASH_DIGITS + 1]; /* SHA-256 of its text, lower-case hex */
    unsigned char mark[KEY_MARK_BYTES];      /* of its sessions: auth.c */
    char         *name;                      /* owned; "": without */
    enum role     role;
    struct quota  quota;
    bool          is_plain;   /* its line has no role: it may do all, and shares Idempotency-Keys with others like it */
    int64_t       expires_ms; /* wall; 0: never */
    int64_t       weight;     /* of its owner, where slots are shared out */
    int64_t       slots;      /* that the jobs of its owner may have at a time; 0: any */
    int           line;       /* in the file, from 1 */
};

/* "submit", ..; static. */
const char *role_name(enum role role);

enum keyfile_flag {
    KEYFILE_MAY_BE_EMPTY = 1, /* a file without keys is not an error */
    KEYFILE_PROGRAMS_ONLY =
        2, /* the keys only admit programs: roles and limits that nothing would enforce are errors */
};

/* Reads all keys of a file, in its order. setting: the one that names the file, for messages. flags: keyfile_flag.
 * *keys: owned, *count of them; keys_free releases them. ERR_CONFIG, with the line. */
enum err keyfile_read(const char *setting, const char *path, unsigned flags, struct key **keys, int *count,
                      struct fault *why) MUST_CHECK;
void     keys_free(struct key *keys, int count);

#endif
