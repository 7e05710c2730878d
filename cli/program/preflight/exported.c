/* SPDX-License-Identifier: Apache-2.0 */
/* exported.c - warns of exported variables that a job does not get. Values may be secret, so none is printed. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/member.h"
#include "common/str.h"
#include "common/sys/paths.h"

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

/* Variables that a tool reads, although no script names them. */
static const struct tool_variable {
    const char *names;    /* patterns of names_match */
    const char *tools;    /* that read them; NULL: the loader, for any program but the system's small tools */
    bool        is_paths; /* the value lists folders or files, and has no effect if none exists */
} tool_variables[] = {
    {"PYTHONPATH PYTHONHOME", PYTHON_TOOLS, true},
    {"PYTHONHASHSEED PYTHONOPTIMIZE", PYTHON_TOOLS, false},
    {"R_LIBS* R_PROFILE* R_ENVIRON*", "R Rscript", true},
    {"PERL5LIB PERLLIB", "perl", true},
    {"RUBYLIB GEM_PATH GEM_HOME", "ruby", true},
    {"NODE_PATH", "node nodejs", true},
    {"JULIA_LOAD_PATH JULIA_DEPOT_PATH JULIA_PROJECT", "julia", false},
    {"CLASSPATH", "java", false},
    {"OCTAVE_PATH MATLABPATH", "octave* matlab", true},
    {"TEXINPUTS BIBINPUTS", "latex* pdflatex xelatex lualatex bibtex", true},
    {"BLASTDB", "blastn blastp blastx tblastn tblastx", true},
    {"LD_LIBRARY_PATH", NULL, true},
    {"LD_PRELOAD", NULL, false},
};

/* The other categories hardly change a result, and desktops and ssh export them unasked. */
static const char *const categories[] = {"LC_COLLATE", "LC_CTYPE", "LC_NUMERIC", "LC_TIME", NULL};

/* NULL if it is empty too. */
static const char *exported(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

static bool runs_only(const struct preflight *p, const char *tools)
{
    NAMES_EACH (tool, p->mentions->tools)
        if (!names_match(tools, basename(tool)) && !names_has(p->mentions->functions, tool))
            return false;
    return true;
}

/* ---- variables that the program reads ---- */

/* Python searches the folder of its script anyway. */
static bool is_folder_of_scripts(const struct preflight *p, const char *path)
{
    NAMES_EACH (script, p->mentions->scripts)
        if (basename(script) != script + (starts_with(script, "./") ? strlen("./") : 0))
            return false;
    return paths_are_same_file(path, ".");
}

/* `up` has everyone export the path to Millrace's package, and jobs have no use for the libraries of a GPU. */
static bool has_effect(const struct preflight *p, const char *name, const char *path)
{
    char *client = xprintf("%s/millrace/__init__.py", path);
    bool  is_own = !access(client, F_OK) && names_occur("clients/python millrace/python", path);

    free(client);
    return !access(path, F_OK) && !is_own && !names_occur("/cuda /nvidia", path) &&
           !(!strcmp(name, "PYTHONPATH") && is_folder_of_scripts(p, path));
}

/* Returns (owned) the first path of the variable's list that has an effect, or NULL. */
static char *first_path(const struct preflight *p, const char *name)
{
    char *copy = xstrdup(exported(name)), *rest = copy, *found = NULL;

    for (const char *path; !found && (path = strsep(&rest, ":"));)
        found = has_effect(p, name, path) ? xstrdup(path) : NULL;
    free(copy);
    return found;
}

static const struct tool_variable *find_reader(const struct preflight *p, const char *name)
{
    for (size_t i = 0; i < sizeof tool_variables / sizeof *tool_variables; i++) {
        const struct tool_variable *row = &tool_variables[i];

        if (names_match(row->names, name))
            return (row->tools ? preflight_runs(p, row->tools) : !runs_only(p, TIMELESS " awk")) ? row : NULL;
    }
    return NULL;
}

/* Returns an owned set of the exported variables that are read, each with a path in its value, or else all of it. */
static json_t *find_read(const struct preflight *p)
{
    json_t *found = NULL;

    NAMES_EACH (name, p->mentions->read)
        if (exported(name))
            names_put(&found, name, json_string_nocheck(exported(name)));
    for (char **pair = environ; *pair; pair++) {
        char                       *name = xmemdup(*pair, strcspn(*pair, "="));
        const struct tool_variable *row = exported(name) ? find_reader(p, name) : NULL;
        char                       *path = row ? first_path(p, name) : NULL;
        bool is_replaced = names_has(p->mentions->assigned, name) && !names_has(p->mentions->optional, name);

        if (row && !is_replaced && (path || !row->is_paths))
            names_put(&found, name, json_string_nocheck(path ? path : exported(name)));
        free(path);
        free(name);
    }
    return found;
}

void check_variables(const struct preflight *p)
{
    json_t    *read = find_read(p);
    struct buf names = {0}, remedy = {0}, paths = {0};

    NAMES_EACH (name, read) {
        if (names_match(OF_THE_JOB, name) || is_batch_variable(name) || preflight_is_set(p, name))
            continue;
        names_append(&names, name);
        if (is_hidden_path(p, text_of(read, name)))
            buf_printf(&paths, " --set %s=PATH", name);
        else
            buf_printf(&remedy, " --set %s", name);
    }
    if (paths.len)
        buf_printf(&remedy, "%s (a relative path that --with sends)", paths.data);
    if (names.len)
        complain("the program reads %s, which you have exported and a job does not get; %sadd%s", names.data,
                 p->or_in_place, remedy.data);
    json_decref(read);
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
