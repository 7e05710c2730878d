/* SPDX-License-Identifier: Apache-2.0 */
/* build.c - the checks of a build. Gateways make them at the submit, and workers again before the run. */
#include "kinds/command/spec/build.h"

#include <math.h>
#include <string.h>
#include <strings.h>

#include "kinds/command/spec/language.h"
#include "kinds/command/spec/sent.h"

#define LIST_MAX (16 << 20) /* bytes; a large uv.lock has 2 MB */

/* builder/main.py has a reader for each. */
static bool is_format(const char *name)
{
    static const char *const formats[] = {"requirements", "lock", "script", "project", "script-lock", "pylock"};

    for (size_t i = 0; i < sizeof formats / sizeof *formats; i++)
        if (!strcmp(name, formats[i]))
            return true;
    return false;
}

const char *build_format(const struct args *args) { return args_text(args, kind_param_find(&run_spec, "build")); }

enum err build_find_builder(const struct commands *environments, const struct list_user *user,
                            const struct command **out, struct fault *why)
{
    const struct command *builder = commands_builder(environments);

    if (!builder)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "the fleet has no builder: the operator must add \"builder\": {\"uv\": \"/PATH/OF/uv\", "
                         "\"indexes\": [\"https://pypi.org/simple\"]} to MILLRACE_ENVIRONMENTS_FILE of gateways and "
                         "workers. Or send a virtual environment (--packages .venv)");
    if (user && !command_is_for(builder, *user))
        return fault_set(why, ERR_NOT_ALLOWED,
                         "the key '%.60s' may not use the builder: " HOW_TO_GRANT
                         ". Or send a virtual environment (--packages .venv)",
                         user->key, builder->name);
    *out = builder;
    return ERR_OK;
}

/* Names what is allowed, so that a new parameter of the kind is refused too. */
static enum err check_params(const struct args *args, struct fault *why)
{
    for (int i = 0; run_spec.params[i].type != PARAM_END; i++) {
        const char *name = run_spec.params[i].name;
        bool        is_given = !isnan(args->real[i]) || args_rest(args, name);

        if (is_given && strcmp(name, "build") != 0 && strcmp(name, "env") != 0)
            return build_refuse(name, why);
    }
    return ERR_OK;
}

static enum err check_list(const struct args *args, const struct input *in, struct fault *why)
{
    struct sent sent;
    enum err    e = sent_read(args, in, &sent, why);

    if (!e && sent.is_folder)
        e = fault_set(why, ERR_BODY, "a build takes one list; send its text as the body, not in a form");
    if (!e && sent.files->size > LIST_MAX)
        e = fault_set(why, ERR_TOO_LARGE, "the list has more than %d bytes; send only the requirements", LIST_MAX);
    sent_free(&sent);
    return e;
}

enum err build_check(const struct args *args, const struct input *in, const struct commands *environments,
                     const struct command *environment, struct fault *why)
{
    const char           *format = build_format(args);
    const struct command *builder;
    enum err              e = build_find_builder(environments, NULL, &builder, why);

    if (!e)
        e = check_params(args, why);
    if (e)
        return e;
    if (!is_format(format))
        return fault_set(why, ERR_PARAM,
                         "build must be requirements, lock or script, or project, script-lock or pylock, not '%.60s'",
                         format);
    if (!language_of(environment->argv[0]))
        return fault_set(why, ERR_PARAM, "packages are for Python, and the environment '%.60s' is not; choose another",
                         environment->name);
    return check_list(args, in, why);
}

enum err build_refuse(const char *name, struct fault *why)
{
    return fault_set(why, ERR_PARAM, "a build runs only the fleet's own program; leave out %s", name);
}

static bool ends_with(const struct build_scan *scan, const char *text)
{
    return strncasecmp(scan->last + sizeof scan->last - strlen(text), text, strlen(text)) == 0;
}

enum err build_scan_feed(struct build_scan *scan, const char *bytes, size_t len, struct fault *why)
{
    for (const char *c = bytes; c < bytes + len; c++) {
        if (!*c) /* half of a character of UTF-16 */
            continue;
        memmove(scan->last, scan->last + 1, sizeof scan->last - 1);
        scan->last[sizeof scan->last - 1] = *c;
        if (*c == '/' && ends_with(scan, "://")) {
            scan->is_in_host = true;
            scan->may_be_secret = ends_with(scan, "http://") || ends_with(scan, "https://");
        } else if (scan->is_in_host && *c == '@' && scan->may_be_secret) {
            return fault_set(why, ERR_BODY,
                             "the list has a URL with credentials, which the fleet would store with the job. Remove "
                             "them; the operator can list that index with its credentials for the builder");
        } else if (scan->is_in_host) {
            scan->may_be_secret |= *c == ':';
            scan->is_in_host = !strchr("/ \t\r\n\"", *c);
        }
    }
    return ERR_OK;
}
