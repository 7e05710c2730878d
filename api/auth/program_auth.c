/* SPDX-License-Identifier: Apache-2.0 */
/* program_auth.c - checks requests that send or run a program against the keys and the environments. */
#include "api/auth/program_auth.h"

#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "kinds/command/spec/build.h"

enum err program_auth_check(const struct request *r, const char **name, struct fault *why)
{
    const struct gateway *gw = request_gateway(r);

    if (!gw->limits.environments)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "no environments are listed: the operator must set MILLRACE_ENVIRONMENTS_FILE");
    if (!gw->auth && !gw->senders)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "sending programs needs a key, and this gateway has none: set MILLRACE_PROGRAM_KEY_FILE");
    *name = request_caller(r)->name;
    return *name ? ERR_OK : fault_set(why, ERR_KEY, "sending a program needs a key, even from this machine");
}

enum err program_auth_choose(const struct gateway *gw, struct args *args, const char *key, struct fault *why)
{
    const char           *name = args_text(args, kind_param_find(&run_spec, "env"));
    const struct command *environment, *builder;
    struct list_user      user = program_auth_user(gw, key);
    enum err              e;

    if (!gw->limits.environments)
        return fault_set(why, ERR_NO_PROGRAMS, "this gateway has no MILLRACE_ENVIRONMENTS_FILE any more");
    if (build_format(args) && build_find_builder(gw->limits.environments, &user, &builder, why))
        return why->err;
    e = environment_choose(gw->limits.environments, name, user, &environment, why);
    return e || name ? e : args_set(&run_spec, args, "env", environment->name, why);
}

struct list_user program_auth_user(const struct gateway *gw, const char *key)
{
    const struct key *found = gw->auth ? auth_named(gw->auth, key) : NULL;

    return (struct list_user){key, found ? found->environments : NULL};
}

enum err program_auth_check_command(const struct gateway *gw, const char *key, struct fault *why)
{
    const struct key *found = gw->auth ? auth_named(gw->auth, key) : NULL;

    if (!found || !found->has_no_commands)
        return ERR_OK;
    return fault_set(why, ERR_NOT_ALLOWED,
                     "the key '%.60s' may not run listed commands, which have no sandbox; send the program with "
                     "`millrace run`, or ask the operator for a key without commands=none",
                     key);
}

bool program_auth_is_owner(const struct request *r)
{
    const char *name = request_caller(r)->name;

    return name && !strcmp(name, request_gateway(r)->settings.in_place_owner);
}
