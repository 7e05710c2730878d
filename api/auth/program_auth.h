/* SPDX-License-Identifier: Apache-2.0 */
/* program_auth.h - who may send programs. Without a list of environments nobody may, and without a key neither, also
 * where all other calls are open: every user of this machine could else run code as the worker's. */
#ifndef MILLRACE_PROGRAM_AUTH_H
#define MILLRACE_PROGRAM_AUTH_H

#include "api/http/http.h"
#include "kinds/kind.h"

/* *name: of the key that the request shows, "" for one without a name; borrowed. ERR_NO_PROGRAMS, ERR_KEY. */
enum err program_auth_check(const struct request *r, const char **name, struct fault *why) MUST_CHECK;

/* For a job of the kind run, sent by the key of this name: puts the environment that it gets into args.
 * ERR_NO_PROGRAMS, ERR_NOT_ALLOWED, ERR_PARAM. */
enum err program_auth_choose(const struct gateway *gw, struct args *args, const char *key,
                             struct fault *why) MUST_CHECK;

#endif
