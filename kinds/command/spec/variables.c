/* SPDX-License-Identifier: Apache-2.0 */
/* variables.c - the rules for a job's variables, as tables of patterns for their names. */
#include "kinds/command/spec/variables.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define DIGITS "0123456789"
#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_" DIGITS
#define NAME_BYTES 256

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
static const char *const read_at_start[] = {"PYTHON*",    "LD_*",  "GLIBC_*",   "MALLOC_*", "LANG*",  "LC_*",
                                            "LOCPATH",    "TZ*",   "OPENSSL_*", "OMP_*",    "GOMP_*", "KMP_*",
                                            "OPENBLAS_*", "GOTO*", "MKL_*",     "BLIS_*",   "NPY_*",  "NUMPY_*",
                                            "SCIPY_*",    "MPL*",  NULL};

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
        if (has_same_name(pair, *listed))
            return fault_set(why, ERR_PARAM,
                             "a job cannot set the variable %s: the operator sets it for the environment '%s'", name,
                             environment->name);
    while ((other = args_next(args, "set", &later)))
        if (has_same_name(pair, other))
            return fault_set(why, ERR_PARAM, "the variable %s is set twice", name);
    return ERR_OK;
}

enum err variables_check(const struct args *args, const struct command *environment, struct fault *why)
{
    const char *pair;
    enum err    e = ERR_OK;

    for (size_t at = 0; !e && (pair = args_next(args, "set", &at));)
        e = check_pair(pair, args, at, environment, why);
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
    const char *pair;
    char        name[NAME_BYTES];

    for (size_t at = 0; (pair = args_next(args, "set", &at));) {
        copy_name(pair, name);
        if (matches(read_at_start, name) || is_of_preloaded_module(name, environment))
            return true;
    }
    return false;
}

char **variables_list(const struct args *args, const struct command *environment)
{
    char *const *listed = environment->environment;
    size_t       count = 0, at = 0;
    char       **list, **next;
    const char  *pair;

    while (listed && listed[count])
        count++;
    while (args_next(args, "set", &at))
        count++;
    next = list = xcalloc(count + 1, sizeof *list);
    while (listed && *listed)
        *next++ = xstrdup(*listed++);
    for (at = 0; (pair = args_next(args, "set", &at));)
        *next++ = xstrdup(pair);
    return list;
}
