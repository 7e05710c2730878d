/* SPDX-License-Identifier: Apache-2.0 */
/* program_auth.c - see the header. */
#include "api/auth/program_auth.h"

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "kinds/command/spec/list.h"

enum err program_auth_check(const struct request *r, const char **name, struct fault *why)
{
    const struct gateway *gw = request_gateway(r);

    if (!gw->limits.environments)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "its operator has to list in what they run: MILLRACE_ENVIRONMENTS_FILE is not set");
    if (!gw->auth && !gw->senders)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "there are no keys, and nobody can send programs without one: set MILLRACE_PROGRAM_KEY_FILE");
    *name = request_caller(r)->name;
    return *name ? ERR_OK
                 : fault_set(why, ERR_KEY, "a program is taken only from who shows a key, also on this machine");
}

enum err program_auth_choose(const struct gateway *gw, struct args *args, const char *key, struct fault *why)
{
    const char           *name = args_text(args, kind_param_find(&run_spec, "env"));
    const struct command *environment;
    enum err              e;

    if (!gw->limits.environments)
        return fault_set(why, ERR_NO_PROGRAMS, "this gateway has no MILLRACE_ENVIRONMENTS_FILE any more");
    e = environment_choose(gw->limits.environments, name, key, &environment, why);
    return e || name ? e : args_set(&run_spec, args, "env", environment->name, why);
}
