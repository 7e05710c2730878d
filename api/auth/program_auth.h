/* SPDX-License-Identifier: Apache-2.0 */
/* program_auth.h - who may send programs. That needs a list of environments and a key, even on a gateway that is
 * otherwise open: else every user of the machine could run code as the worker's user. */
#ifndef MILLRACE_PROGRAM_AUTH_H
#define MILLRACE_PROGRAM_AUTH_H

#include <stdbool.h>

#include "common/err.h"
#include "kinds/command/spec/list.h"

struct args;
struct gateway;
struct request;

/* *name: of the request's key, "" if the key has none; borrowed. ERR_NO_PROGRAMS, ERR_KEY. */
enum err program_auth_check(const struct request *r, const char **name, struct fault *why) MUST_CHECK;

/* Chooses the environment for a job of the kind run, and sets it in args. For a build, also checks that the key may
 * use the builder. key: the name of the sender's key. ERR_NO_PROGRAMS, ERR_NOT_ALLOWED, ERR_PARAM. */
enum err program_auth_choose(const struct gateway *gw, struct args *args, const char *key,
                             struct fault *why) MUST_CHECK;

/* The sender of this name, for the checks of list.h. Borrowed until the key file is read again. */
struct list_user program_auth_user(const struct gateway *gw, const char *key);

/* ERR_NOT_ALLOWED: the sender of this name has commands=none. */
enum err program_auth_check_command(const struct gateway *gw, const char *key, struct fault *why) MUST_CHECK;

#define NOT_THE_OWNER "jobs in place are only for the fleet's owner: use the key that MILLRACE_IN_PLACE_OWNER names"

/* Whether the request may start jobs in place, also again. */
bool program_auth_is_owner(const struct request *r);

#endif
