/* SPDX-License-Identifier: Apache-2.0 */
/* session.h - browser sessions: a cookie that replaces the Authorization header. auth.h has its encryption. */
#ifndef MILLRACE_SESSION_H
#define MILLRACE_SESSION_H

struct auth;
struct request;

/* Returns the key of the request's session cookie (borrowed), or NULL. Any method but GET also needs the header
 * X-Millrace-Page, which a script of another site cannot set without a CORS preflight. */
const struct key *session_key(const struct request *r, const struct auth *auth);

extern const struct handler session_handler, session_begin_handler, session_end_handler;

#endif
