/* SPDX-License-Identifier: Apache-2.0 */
/* locale.c - compares the zone and locales of a job with those of the system, which the sandbox shows too. */
#include "kinds/command/run/locale.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/environment.h"
#include "common/sys/locales.h"

/* pair: only its name counts. */
static bool has_name(char *const *variables, const char *pair)
{
    while (*variables && strncmp(*variables, pair, strcspn(pair, "=") + 1) != 0)
        variables++;
    return *variables != NULL;
}

/* A rule such as JST-9 needs no file, and a path may lead to one of the job's. */
static bool lacks_zone(const char *zone)
{
    const char *name = zone + (*zone == ':');
    bool        is_name = !strpbrk(name, ",.") && *name != '/' && (strchr(name, '/') || !strpbrk(name, "0123456789"));
    char       *path = xprintf(ZONES_FOLDER "%s", name);
    bool        lacks = is_name && *name && strcmp(name, "UTC") != 0 && access(path, F_OK);

    free(path);
    return lacks;
}

static enum err check_pair(const char *pair, char *const *variables, struct fault *why)
{
    const char *value = strchr(pair, '=') + 1;
    bool        is_overridden = has_name(variables, "LC_ALL=") && !starts_with(pair, "LC_ALL=");

    if (starts_with(pair, "TZ=") && !has_name(variables, "TZDIR=") && lacks_zone(value))
        return fault_set(why, ERR_PARAM,
                         "the worker lacks the time zone %.100s; install tzdata there, or choose another, as with "
                         "--set TZ=UTC",
                         value);
    if (locales_category(pair) && !is_overridden && !has_name(variables, "LOCPATH=") && !locales_has(pair))
        return fault_set(why, ERR_PARAM,
                         "the worker lacks the locale of %.100s, so order, numbers or dates would differ; install it "
                         "there, or choose another, as with --set LC_ALL=" LOCALE_PLAIN,
                         pair);
    return ERR_OK;
}

enum err locale_settle(const struct args *args, char ***variables, struct fault *why)
{
    const char *pair;
    enum err    e = ERR_OK;

    for (size_t at = 0; !e && (pair = args_next(args, "set", &at));)
        e = check_pair(pair, *variables, why);
    for (size_t at = 0; (pair = args_next(args, "locale", &at));)
        if (!has_name(*variables, pair))
            environment_put(variables, locales_has(pair)
                                           ? xstrdup(pair)
                                           : xprintf("%.*s=" LOCALE_PLAIN, (int)strcspn(pair, "="), pair));
    return e;
}
