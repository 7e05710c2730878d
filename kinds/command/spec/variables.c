/* SPDX-License-Identifier: Apache-2.0 */
/* variables.c - the rules for a job's variables, as tables of patterns for their names. */
#include "kinds/command/spec/variables.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/str.h"
#include "common/sys/locales.h"

#define DIGITS "0123456789"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_" DIGITS
#define PATH_REST ":/usr/local/bin:/usr/bin:/bin"
#define NAME_BYTES 256
#define HIDDEN_MIN 8 /* bytes; a shorter value, such as 1, also occurs by chance */

static const struct {
    const char *patterns[8];
    const char *reason;
} reserved[] = {
    {{"HOME", "TMPDIR", "PATH", "MILLRACE_*", "VIRTUAL_ENV"}, "the sandbox sets it"},
    {{"JOBLIB_MULTIPROCESSING", "GIT_CONFIG_NOSYSTEM", "JAVA_TOOL_OPTIONS", "TMPPREFIX"},
     "the sandbox sets it on workers without namespaces"},
    {{"OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS", "MKL_NUM_THREADS"}, "it follows from the job's cores; set those"},
};

/* What the loader, the C library, Python and the numeric libraries read once. */
static const char *const read_at_start[] = {
    "PYTHON*", "LD_*",       "GLIBC_*", "MALLOC_*", "LANGUAGE", "LOCPATH", "TZDIR",   "OPENSSL_*", "OMP_*", "GOMP_*",
    "KMP_*",   "OPENBLAS_*", "GOTO*",   "MKL_*",    "BLIS_*",   "NPY_*",   "NUMPY_*", "SCIPY_*",   "MPL*",  NULL};

/* The preloaded interpreter has chosen UTF-8. */
static const char *const of_encoding[] = {"LANG", "LC_ALL", "LC_CTYPE", NULL};

static bool matches(const char *const *patterns, const char *name)
{
    while (*patterns && fnmatch(*patterns, name, 0) != 0)
        patterns++;
    return *patterns != NULL;
}

static void copy_name(const char *pair, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%.*s", (int)strcspn(pair, "="), pair);
}

static bool has_same_name(const char *pair, const char *other)
{
    return strncmp(pair, other, strcspn(pair, "=") + 1) == 0;
}

/* The operator's search paths would hide the packages that a job brings. */
static bool applies(const char *listed, const struct args *args)
{
    return !args_text(args, kind_param_find(&run_spec, "packages")) ||
           !(has_same_name("PYTHONPATH=", listed) || has_same_name("PYTHONHOME=", listed));
}

/* later: the position in args after this pair. */
static enum err check_pair(const char *pair, const struct args *args, size_t later, const struct command *environment,
                           struct fault *why)
{
    size_t      len = strspn(pair, NAME_CHARACTERS);
    char        name[NAME_BYTES];
    const char *other;

    if (!len || len >= NAME_BYTES || pair[len] != '=' || strchr(DIGITS, *pair))
        return fault_set(why, ERR_PARAM,
                         "set must be NAME=VALUE; a name has letters, digits and _, and begins with no digit");
    copy_name(pair, name);
    for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
        if (matches(reserved[i].patterns, name))
            return fault_set(why, ERR_PARAM, "a job cannot set the variable %s: %s", name, reserved[i].reason);
    for (char *const *listed = environment->environment; listed && *listed; listed++)
        if (has_same_name(pair, *listed) && applies(*listed, args))
            return fault_set(why, ERR_PARAM,
                             "a job cannot set the variable %s: the operator sets it for the environment '%s'", name,
                             environment->name);
    while ((other = args_next(args, "set", &later)))
        if (has_same_name(pair, other))
            return fault_set(why, ERR_SET_TWICE, "the variable %s is set twice", name);
    return ERR_OK;
}

enum err variables_check(const struct args *args, const struct command *environment, struct fault *why)
{
    const char *pair;
    enum err    e = ERR_OK;

    for (size_t at = 0; !e && (pair = args_next(args, "set", &at));)
        e = check_pair(pair, args, at, environment, why);
    for (size_t at = 0; !e && (pair = args_next(args, "locale", &at));)
        if (!locales_category(pair))
            e = fault_set(why, ERR_PARAM, "locale must set LANG, LC_ALL or a category, as in LC_TIME=de_DE.UTF-8");
    return e;
}

/* Libraries name their variables after themselves: JAX_PLATFORMS, PANDAS_COPY_ON_WRITE. */
static bool is_of_preloaded_module(const char *name, const struct command *environment)
{
    for (char *const *module = environment->modules; module && *module; module++)
        if (strncasecmp(name, *module, strcspn(*module, ".")) == 0)
            return true;
    return false;
}

bool variables_need_new_interpreter(const struct args *args, const struct command *environment)
{
    const char *param, *pair;
    char        name[NAME_BYTES];

    for (size_t at = 0; args_next_rest(args, &at, &param, &pair);) {
        if (strcmp(param, "set") != 0 && strcmp(param, "locale") != 0)
            continue;
        copy_name(pair, name);
        if (matches(read_at_start, name) || is_of_preloaded_module(name, environment) ||
            (matches(of_encoding, name) && !strcasestr(pair, "utf")))
            return true;
    }
    return false;
}

static void hide_value(const char *pair, struct buf *text)
{
    const char *value = strchr(pair, '=') + 1, *at = text->data, *end = at + text->len, *found;
    struct buf  hidden = {0};

    if (strlen(value) < HIDDEN_MIN || starts_with(pair, "TZ=") || locales_category(pair))
        return;
    while ((found = memmem(at, (size_t)(end - at), value, strlen(value)))) {
        buf_append(&hidden, at, (size_t)(found - at));
        buf_printf(&hidden, "${%.*s}", (int)(value - 1 - pair), pair);
        at = found + strlen(value);
    }
    buf_append(&hidden, at, (size_t)(end - at));
    buf_free(text);
    *text = hidden;
}

void variables_hide(const struct args *args, struct buf *text)
{
    const char *pair;

    for (size_t at = 0; text->len && (pair = args_next(args, "set", &at));)
        hide_value(pair, text);
}

char *variables_search_path(const struct command *environment)
{
    const char *interpreter = environment->argv[0];

    for (char *const *listed = environment->environment; listed && *listed; listed++)
        if (starts_with(*listed, "PATH="))
            return xstrdup(*listed + strlen("PATH="));
    return xprintf("%.*s" PATH_REST, (int)(strrchr(interpreter, '/') - interpreter), interpreter);
}

char **variables_list(const struct args *args, const struct command *environment)
{
    char *const *listed = environment->environment;
    size_t       count = strings_count(listed), at = 0;
    char       **list, **next;
    const char  *pair;

    while (args_next(args, "set", &at))
        count++;
    next = list = xcalloc(count + 1, sizeof *list);
    for (; listed && *listed; listed++)
        if (applies(*listed, args))
            *next++ = xstrdup(*listed);
    for (at = 0; (pair = args_next(args, "set", &at));)
        *next++ = xstrdup(pair);
    return list;
}
