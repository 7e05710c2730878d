/* SPDX-License-Identifier: Apache-2.0 */
/* auth.h - bearer keys, kept as hashes, compared in constant time; and sessions, which stand for a key in a browser. */
#ifndef MILLRACE_AUTH_H
#define MILLRACE_AUTH_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/job/job.h"

struct buf;

struct auth;
struct key; /* keyfile.h */

/* Reads the key file. setting: that names it, for sentences; both are kept. flags: as for keyfile_read.
 * ERR_CONFIG. */
enum err auth_load(const char *setting, const char *path, unsigned flags, struct auth **out,
                   struct fault *why) MUST_CHECK;
void     auth_free(struct auth *a); /* accepts NULL */

/* Reads the file again once it has changed and then stayed the same from one call to the next. A file without keys
 * revokes all of them, and so does one that is missing. If it has an error, only those previous keys stay that still
 * have a valid line, and the log says so. Accepts NULL. */
void auth_look(struct auth *a);

/* The key that a request shows, also one that has expired; borrowed until auth_look, NULL: none of ours. authorization:
 * the header's value, NULL when absent. Takes the same time whichever key fits, and however much of a wrong one is
 * right. */
const struct key *auth_find(const struct auth *a, const char *authorization);

/* The first key of this name; borrowed until auth_look, NULL: there is none. */
const struct key *auth_named(const struct auth *a, const char *name);

/* The same among those that have not expired and whose role may send jobs. */
const struct key *auth_sender(const struct auth *a, const char *name, int64_t now_ms);

/* Appends a JSON object, with a NUL after it: what `slots=` says, by sender. */
void auth_put_slots(const struct auth *a, struct buf *out);

/* A session is a text that holds its key, encrypted with what the key file has of it. So every gateway with that key
 * accepts it, none with it removed does, and nobody makes one who only has read the key file.
 *
 * session_seal appends one that lasts until until_ms (wall); authorization as above, of a key that is ours. False:
 * the key is too long for a cookie. */
bool session_seal(const char *authorization, int64_t until_ms, struct buf *out);

/* Its key, as above; NULL: it has ended, or is not one of ours. session may be NULL. */
const struct key *session_find(const struct auth *a, const char *session, int64_t now_ms);

/* Appends by what a receiver knows that body comes from a gateway, and when (s since 1970): t=SECONDS, and for each key
 * of this name ,v1= and an HMAC. docs/guide/callbacks.md says how a receiver gets at the secret. */
void auth_sign(const struct auth *a, const char *name, int64_t now_s, const struct buf *body, struct buf *out);

/* Ids, each a UUIDv7, whose last digits tell the name that they were made for: so nothing has to be kept of whose
 * something is, and every gateway knows it, whatever Redis has lost. name "": of nobody. */
void owned_id_new(const char *name, char out[JOB_ID_BYTES]);
bool owned_id_is_of(const char *name, const char *id);

/* The name of the key that the id was made for; borrowed, "": none of ours. */
const char *owned_id_name(const struct auth *a, const char *id);

/* SHA-256 of parts, in lower-case hex with a NUL. */
struct digest_part {
    const void   *bytes;
    unsigned long len;
};
void digest_hex(const struct digest_part *parts, int count, char out[65]);

#endif
