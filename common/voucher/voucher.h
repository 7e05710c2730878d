/* SPDX-License-Identifier: Apache-2.0 */
/* voucher.h - the private file by which a user vouches for one sweep or run in place.
 *
 *   ROOT/ID/voucher     mode 0600. Strings that end with NUL: the secret, JSON, the folder, each variable
 *   ROOT/ID/jobs        which jobs need it (cli/client/vouchers.h)
 *   ROOT/ID/ended-A     empty: a guard has killed the attempt A, which is JOB-FENCE
 *
 * Each job has a seal, ID.SIGNATURE or ID.SIGNATURE.TASK.JOB: an HMAC, under the secret, of its command line and of
 * its two numbers in a Slurm array. */
#ifndef MILLRACE_VOUCHER_H
#define MILLRACE_VOUCHER_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"
#include "common/job/job.h"
#include "common/sha256.h"
#include "common/sys/ulimits.h"

#define VOUCHER_FILE "voucher"
#define VOUCHER_PREFIX "millrace-voucher-" /* of the secret, so that packers recognise the file */
#define VOUCHER_ROOT_VARIABLE "MILLRACE_IN_PLACE_DIR"

/* All pointers are owned. */
struct voucher {
    char     id[JOB_ID_BYTES];
    char    *secret;
    char    *folder;
    json_t  *identity; /* of the folder */
    char   **variables;
    unsigned umask;
    char     input[SHA256_HEX_BYTES]; /* the digest of each job's input */

    struct ulimits limits;
    bool           has_hostname; /* HOSTNAME is among the variables, and names the client's host */
};

/* Returns ROOT (owned), from this process's variables; NULL if they give no absolute path. */
char *voucher_root(void);

/* Sets id and secret, and writes the file durably. ERR_IO. */
enum err voucher_write(const char *root, struct voucher *v, struct fault *why) MUST_CHECK;

/* Reads the voucher that has v->id. Returns NULL, or a static phrase for why it cannot be used. */
const char *voucher_read(const char *root, struct voucher *v);

void voucher_remove(const char *root, const char *id);
void voucher_fini(struct voucher *v);

/* Returns the path of ended-A (owned). */
char *voucher_end_path(const char *root, const char *id, const char *attempt);

/* ---- seal.c ---- */

/* words: ends with NULL. separator: the job's, or "". numbers: ".TASK.JOB", or "". The result is owned. */
char *seal_make(const struct voucher *v, const char *const *words, const char *separator, const char *numbers);

/* Copies the voucher's id, and returns the numbers; NULL if the seal is malformed. */
const char *seal_read(const char *seal, char id[JOB_ID_BYTES]);

bool seal_is_valid(const char *seal, const struct voucher *v, const char *const *words, const char *separator);

/* ---- identity.c ---- */

/* Describes an open folder, without writing to it. The result is owned. */
json_t *identity_of(int folder);

/* Whether two hosts have described the same folder. */
bool identity_matches(const json_t *a, const json_t *b);

#endif
