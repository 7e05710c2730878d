/* SPDX-License-Identifier: Apache-2.0 */
/* exported.c - warns of exported variables that a job does not get. Values may be secret, so none is printed. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>
#include <time.h>

#include "common/str.h"

/* The worker or a shell sets these anew, or they describe the terminal. */
#define OF_THE_JOB                                                                                                     \
    "HOME TMPDIR PATH LANG VIRTUAL_ENV MILLRACE_* OMP_NUM_THREADS OPENBLAS_NUM_THREADS MKL_NUM_THREADS "               \
    "JOBLIB_MULTIPROCESSING GIT_CONFIG_NOSYSTEM JAVA_TOOL_OPTIONS TMPPREFIX "                                          \
    "PWD OLDPWD SHLVL _ SHELL HOSTNAME PS1 TERM COLUMNS LINES DISPLAY"
/* Tools whose results depend on neither the time zone nor the locale; and those that ignore only the time zone. */
#define NEUTRAL                                                                                                        \
    "sh bash dash env nice timeout sleep cat cp mv rm ln mkdir head tail tee basename dirname cmp gzip gunzip zcat "   \
    "bzip2 xz zstd md5sum sha1sum sha256sum sha512sum"
#define TIMELESS NEUTRAL " sort uniq comm join cut paste tr wc grep sed seq"
#define LANG_DEFAULT "C.UTF-8" /* as in kinds/command/run/launch.c */
#define HALF_YEAR_SECONDS 15768000

/* The other categories hardly change a result, and desktops and ssh export them unasked. */
static const char *const categories[] = {"LC_COLLATE", "LC_CTYPE", "LC_NUMERIC", "LC_TIME", NULL};

/* NULL if it is empty too. */
static const char *exported(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

void check_variables(const struct preflight *p)
{
    struct buf names = {0}, remedy = {0}, paths = {0};

    NAMES_EACH (name, p->mentions->read) {
        if (!exported(name) || names_match(OF_THE_JOB, name) || is_batch_variable(name) || preflight_is_set(p, name))
            continue;
        names_append(&names, name);
        if (is_hidden_path(p, exported(name)))
            buf_printf(&paths, " --set %s=PATH", name);
        else
            buf_printf(&remedy, " --set %s", name);
    }
    if (paths.len)
        buf_printf(&remedy, "%s (a relative path that --with sends)", paths.data);
    if (names.len)
        complain("the program reads %s, which you have exported and a job does not get; %sadd%s", names.data,
                 p->or_in_place, remedy.data);
    buf_free(&names);
    buf_free(&remedy);
    buf_free(&paths);
}

/* ---- time zone and locale ---- */

static long offset_at(time_t when)
{
    struct tm local;

    tzset();
    return localtime_r(&when, &local) ? local.tm_gmtoff : 0;
}

/* Compares with the system's zone, in summer and in winter. */
static bool is_other_zone(const char *zone)
{
    char  *kept = xstrdup(zone);
    time_t now = time(NULL);
    long   own[] = {offset_at(now), offset_at(now + HALF_YEAR_SECONDS)};
    bool   differs;

    unsetenv("TZ");
    differs = own[0] != offset_at(now) || own[1] != offset_at(now + HALF_YEAR_SECONDS);
    setenv("TZ", kept, 1);
    tzset();
    free(kept);
    return differs;
}

/* For characters it matters whether the encoding is UTF-8, and for the other categories the language does. */
static bool is_other_locale(const char *category, const char *locale)
{
    const char *usual = exported("LANG") ? exported("LANG") : LANG_DEFAULT;
    size_t      len = strcspn(locale, ".");

    if (!strcmp(category, "LC_CTYPE"))
        return !strcasestr(locale, "utf") != !strcasestr(usual, "utf");
    if (names_match("C C.* POSIX", locale))
        return !names_match("C C.* POSIX", usual);
    return len != strcspn(usual, ".") || strncmp(locale, usual, len) != 0;
}

static bool runs_only(const struct preflight *p, const char *tools)
{
    NAMES_EACH (tool, p->mentions->tools)
        if (!names_match(tools, basename(tool)) && !names_has(p->mentions->functions, tool))
            return false;
    return true;
}

/* check_variables reports a variable that is read. */
static bool is_settled(const struct preflight *p, const char *name)
{
    return preflight_is_set(p, name) || names_has(p->mentions->assigned, name) || names_has(p->mentions->read, name);
}

void check_locale(const struct preflight *p)
{
    struct buf remedy = {0};
    json_t    *lost = NULL;

    if (exported("TZ") && !is_settled(p, "TZ") && !runs_only(p, TIMELESS) && is_other_zone(exported("TZ")))
        names_add(&lost, "TZ");
    for (const char *const *category = categories; *category; category++) {
        const char *name = exported("LC_ALL") ? "LC_ALL" : *category;

        if (exported(name) && is_other_locale(*category, exported(name)) && !is_settled(p, "LC_ALL") &&
            !is_settled(p, name) && !runs_only(p, NEUTRAL))
            names_add(&lost, name);
    }
    NAMES_EACH (name, lost)
        buf_printf(&remedy, " --set %s", name);
    if (remedy.len)
        complain("a job has its worker's time zone and locale, so times, numbers or sorting may differ; %sadd%s",
                 p->or_in_place, remedy.data);
    json_decref(lost);
    buf_free(&remedy);
}
