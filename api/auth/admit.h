/* SPDX-License-Identifier: Apache-2.0 */
/* admit.h - finds the key of each request, checks its role and its rate limit, and holds it while Redis is away. */
#ifndef MILLRACE_ADMIT_H
#define MILLRACE_ADMIT_H

#include "api/http/http.h"

/* The hooks identify, admit and release of http/http.h. keys is NULL on a port that needs none; there, a key of
 * MILLRACE_PROGRAM_KEY_FILE gives the caller a name and nothing else. */
struct http_client admit_identify(const struct request *r, const struct auth *keys);
void               admit_request(struct request *r);
void               admit_release(struct caller *c);

/* For long requests: true if the key has since been removed, has expired, or has another name or role. */
bool request_has_lost_key(struct request *r);

#endif
