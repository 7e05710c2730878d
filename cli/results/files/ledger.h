/* SPDX-License-Identifier: Apache-2.0 */
/* ledger.h - remembers what the user's clients last wrote to a path. README.md has the format.
 *
 *   ledger_lock -> look at the path and change it -> ledger_write -> ledger_unlock
 *
 * Errors are not reported. Without an entry, a file counts as the user's own and is not replaced. */
#ifndef MILLRACE_CLI_LEDGER_H
#define MILLRACE_CLI_LEDGER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/sha256.h"

#define LEDGER_BUCKET_ENTRIES 16

/* The job that wrote a file. Numbers, here and below, are big endian, so that memcmp orders them. */
struct ledger_job {
    unsigned char created[8], command[7];
};

/* How a file got its name. Stored. */
enum ledger_origin {
    ORIGIN_UNSENT,    /* the name was free, or had an earlier result */
    ORIGIN_EXTENDED,  /* it replaced the file that its job was sent, and starts with that */
    ORIGIN_REWRITTEN, /* it replaced that file otherwise */
    ORIGIN_FOUND,     /* an equal file of the user or of another command line was there */
    ORIGIN_SHARED     /* it has left the name again, because another run of its sweep returned it too */
};

struct ledger_entry {
    unsigned char     key[16], digest[16];
    struct ledger_job job;
    unsigned char     origin;
    unsigned char     source[8], writer[8];
};

/* Start with a zeroed struct. The file is opened at the first use. */
struct ledger {
    bool                has_tried;
    int                 fd;
    int64_t             offset; /* of the locked bucket */
    struct ledger_entry bucket[LEDGER_BUCKET_ENTRIES];
};

/* path: absolute, without links. digest: of the contents, in hex, or "" if they are never to be replaced. source and
 * writer say where the contents come from, such as a group and a number within it. */
struct ledger_entry ledger_entry(const char *path, const char *digest, const char *source, uint64_t writer);

/* id: of its group, or of a single job. command: any text that identifies its command line, or NULL. */
struct ledger_job ledger_job(const char *id, const char *command);

/* Both are false if that is unknown of either job. */
bool ledger_is_newer(const struct ledger_job *one, const struct ledger_job *other);
bool ledger_is_same_command(const struct ledger_job *one, const struct ledger_job *other);

bool ledger_has_digest(const struct ledger_entry *entry, const char *digest);
bool ledger_is_same_source(const struct ledger_entry *one, const struct ledger_entry *other);

/* Waits until no other client works on the entry's path. Returns the stored entry for it, or a zeroed one. */
struct ledger_entry ledger_lock(struct ledger *l, const struct ledger_entry *entry);
void                ledger_write(struct ledger *l, const struct ledger_entry *entry);
void                ledger_unlock(const struct ledger *l);
void                ledger_close(const struct ledger *l);

/* Computes the digest of a regular file, or of a link's own text. It is "" for anything else, and after an error. */
void ledger_digest(const char *path, char out[SHA256_HEX_BYTES]);

/* Like ledger_digest, for the first len bytes of a file. */
void ledger_digest_start(const char *path, uint64_t len, char out[SHA256_HEX_BYTES]);

#endif
