/* SPDX-License-Identifier: Apache-2.0 */
/* exported.c - finds exported variables that a job does not get. Values may be secret, so only a path is printed. */
#include "cli/program/preflight/checks.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/paths.h"

/* The client, the worker or a shell sets these anew, or they describe the terminal. */
#define OF_THE_JOB                                                                                                     \
    "HOME TMPDIR PATH TZ LANG LC_* VIRTUAL_ENV MILLRACE_* OMP_NUM_THREADS OPENBLAS_NUM_THREADS MKL_NUM_THREADS "       \
    "JOBLIB_MULTIPROCESSING GIT_CONFIG_NOSYSTEM JAVA_TOOL_OPTIONS TMPPREFIX "                                          \
    "PWD OLDPWD SHLVL _ SHELL HOSTNAME PS1 TERM COLUMNS LINES DISPLAY"
#define HEAD_BYTES (1UL << 20) /* of a binary, which names its libraries near its start */

/* Variables that a tool reads, although no script names them. */
static const struct tool_variable {
    const char *names;   /* patterns of names_match */
    const char *tools;   /* that read them */
    const char *loaders; /* the texts before the name of a file in its folders, with commas; NULL: it lists none */
} tool_variables[] = {
    {"PYTHONPATH", PYTHON_TOOLS, "import ,from ,-m "},
    {"PYTHONHOME PYTHONHASHSEED PYTHONOPTIMIZE", PYTHON_TOOLS, NULL},
    {"R_LIBS* R_PROFILE* R_ENVIRON*", "R Rscript", "library(,require(,library(\",require(\",Namespace(\""},
    {"PERL5LIB PERLLIB", "perl", "use ,require ,-M"},
    {"RUBYLIB NODE_PATH", "ruby node nodejs", "require ',require \",require(',require(\""},
    {"JULIA_LOAD_PATH JULIA_DEPOT_PATH JULIA_PROJECT", "julia", NULL},
    {"CLASSPATH", "java", ""},
    {"OCTAVE_PATH MATLABPATH", "octave* matlab", ""},
    {"TEXINPUTS BIBINPUTS", "latex* pdflatex xelatex lualatex bibtex", NULL},
    {"BLASTDB", "blastn blastp blastx tblastn tblastx", ""},
    {"LD_LIBRARY_PATH", "*", ""},
};

/* NULL if it is empty too. */
static const char *exported(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

/* Returns (owned) the starts of the user's own programs that the command runs. */
static struct buf read_binaries(const struct preflight *p)
{
    struct buf heads = {};

    NAMES_EACH (tool, p->mentions->tools) {
        int     fd = strchr(tool, '/') && *tool != '/' ? open(tool, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
        ssize_t got = fd < 0 || heads.len > 16 * HEAD_BYTES ? 0 : read(fd, buf_reserve(&heads, HEAD_BYTES), HEAD_BYTES);

        heads.len += got > 0 ? (size_t)got : 0;
        if (fd >= 0)
            close(fd);
    }
    return heads;
}

/* True if the path is a file, or a folder with a module or library that the program names. */
static bool is_used(const struct preflight *p, const char *path, const struct tool_variable *row)
{
    bool       has_libraries = starts_with(row->names, "LD_");
    struct buf heads = has_libraries ? read_binaries(p) : (struct buf){};
    DIR       *folder = opendir(path);
    bool       is_named = !folder && errno == ENOTDIR;

    for (const struct dirent *e; folder && !is_named && (e = readdir(folder));) {
        char *stem = xmemdup(e->d_name, strcspn(e->d_name, "."));

        if (!has_libraries || strstr(e->d_name, ".so"))
            is_named = (*stem && preflight_has_any(p, row->loaders, stem)) ||
                       (heads.len && memmem(heads.data, heads.len, e->d_name, strlen(e->d_name)));
        free(stem);
    }
    if (folder)
        closedir(folder);
    buf_free(&heads);
    return is_named;
}

/* Python searches the folder of its script anyway. */
static bool is_folder_of_scripts(const struct preflight *p, const char *path)
{
    NAMES_EACH (script, p->mentions->scripts)
        if (basename(script) != script + (starts_with(script, "./") ? strlen("./") : 0))
            return false;
    return paths_are_same_file(path, ".");
}

/* `up` has everyone export the path to Millrace's package. */
static bool has_effect(const struct preflight *p, const struct tool_variable *row, const char *path)
{
    return !names_occur("clients/python millrace/python", path) &&
           !(!strcmp(row->names, "PYTHONPATH") && is_folder_of_scripts(p, path)) && is_used(p, path, row);
}

/* Returns (owned) the paths of the variable's list that have an effect, as a set; or NULL. */
static json_t *used_paths(const struct preflight *p, const struct tool_variable *row, const char *name)
{
    char   *copy = xstrdup(exported(name)), *rest = copy;
    json_t *found = NULL;

    for (const char *path; (path = strsep(&rest, ":"));)
        if (has_effect(p, row, path))
            names_add(&found, path);
    free(copy);
    return found;
}

static const struct tool_variable *find_reader(const struct preflight *p, const char *name)
{
    if (names_has(p->mentions->assigned, name) && !names_has(p->mentions->optional, name))
        return NULL;
    for (size_t i = 0; i < sizeof tool_variables / sizeof *tool_variables; i++)
        if (names_match(tool_variables[i].names, name) && preflight_runs(p, tool_variables[i].tools))
            return &tool_variables[i];
    return NULL;
}

/* A path that a sandbox hides is sent, and has its last part as its name then. */
static void report(const struct preflight *p, const char *name, json_t *paths)
{
    struct buf pair = {};
    bool       is_moved = false;

    buf_printf(&pair, "%s=", name);
    NAMES_EACH (path, paths) {
        bool  is_hidden = is_hidden_path(p, path);
        char *real = is_hidden ? realpath(path, NULL) : NULL;

        if (real || (*path != '/' && !program_has(p->program, path) && !access(path, F_OK)))
            lacks_add_option(p->lacks, "with", real ? real : path);
        buf_printf(&pair, "%s%s", pair.data[pair.len - 1] == '=' ? "" : ":", real ? basename(real) : path);
        is_moved |= is_hidden;
        free(real);
    }
    lacks_add(p->lacks, MENDED_BY_EITHER, "the program reads %s, which you have exported and a job does not get", name);
    lacks_add_option(p->lacks, "set", is_moved ? pair.data : name);
    buf_free(&pair);
}

static void check_variable(const struct preflight *p, const char *name)
{
    const struct tool_variable *row = find_reader(p, name);
    json_t                     *paths = row && row->loaders ? used_paths(p, row, name) : NULL;
    bool                        is_read = names_has(p->mentions->read, name);

    if (is_read && !paths && is_hidden_path(p, exported(name)) && !access(exported(name), F_OK))
        names_add(&paths, exported(name));
    if (is_read || paths || (row && !row->loaders))
        report(p, name, paths);
    json_decref(paths);
}

void check_variables(const struct preflight *p)
{
    for (char **pair = environ; *pair; pair++) {
        char *name = xmemdup(*pair, strcspn(*pair, "="));

        if (exported(name) && !names_match(OF_THE_JOB, name) && !is_batch_variable(name) && !preflight_is_set(p, name))
            check_variable(p, name);
        free(name);
    }
}
