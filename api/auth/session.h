/* SPDX-License-Identifier: Apache-2.0 */
/* session.h - whether a browser's cookie stands for a key: auth.h says how it does. */
#ifndef MILLRACE_SESSION_H
#define MILLRACE_SESSION_H

struct auth;
struct key;
struct request;

/* The key whose session the request has by its cookie; borrowed, NULL: there is none. Where it may change
 * something, only with the header X-Millrace-Page: scripts of another site cannot set that without being asked for by
 * the browser first. */
const struct key *session_key(const struct request *r, const struct auth *auth);

extern const struct handler session_handler, session_begin_handler, session_end_handler;

#endif
