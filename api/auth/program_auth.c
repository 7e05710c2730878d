/* SPDX-License-Identifier: Apache-2.0 */
/* program_auth.c - checks requests that send or run a program against the keys and the environments. */
#include "api/auth/program_auth.h"

#include <string.h>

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
    enum err              e;

    if (!gw->limits.environments)
        return fault_set(why, ERR_NO_PROGRAMS, "this gateway has no MILLRACE_ENVIRONMENTS_FILE any more");
    if (build_format(args) && build_find_builder(gw->limits.environments, key, &builder, why))
        return why->err;
    e = environment_choose(gw->limits.environments, name, key, &environment, why);
    return e || name ? e : args_set(&run_spec, args, "env", environment->name, why);
}

bool program_auth_is_owner(const struct request *r)
{
    const char *name = request_caller(r)->name;

    return name && !strcmp(name, request_gateway(r)->settings.in_place_owner);
}
