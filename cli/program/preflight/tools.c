/* SPDX-License-Identifier: Apache-2.0 */
/* tools.c - finds commands that mean something else in a job: exported functions, programs that the user's PATH
 * finds elsewhere, programs with a start-up file, and git. The workers are assumed to have this machine's system. */
#include "cli/program/preflight/checks.h"

#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/member.h"
#include "common/str.h"
#include "common/sys/paths.h"
#include "common/textfile.h"

#define PYTHONS "python python2* python3* pip pip3*"
#define SHIMS "/shims/"

static const struct startup_file {
    const char *file;    /* in the home folder */
    const char *tools;   /* that read it */
    const char *word;    /* that the script must contain, or NULL */
    const char *local;   /* a file in the working directory that is read in its place, or NULL */
    const char *skipped; /* an option with which it is not read, or NULL */
} startup_files[] = {
    {".Rprofile", "R Rscript", NULL, ".Rprofile", "--vanilla"},
    {".Renviron", "R Rscript", NULL, ".Renviron", "--vanilla"},
    {".config/matplotlib/matplotlibrc", PYTHONS, "matplotlib", "matplotlibrc", NULL},
    {".env", PYTHONS, "load_dotenv", ".env", NULL},
    {".octaverc", "octave*", NULL, ".octaverc", "--norc"},
    {".ncbirc", "blastn blastp blastx tblastn tblastx", NULL, ".ncbirc", NULL},
    {".latexmkrc", "latexmk", NULL, ".latexmkrc", "-norc"},
    {".julia/config/startup.jl", "julia", NULL, NULL, "--startup-file=no"},
    {".gnuplot", "gnuplot", NULL, NULL, "--default-settings"},
    {".sqliterc", "sqlite3", NULL, NULL, "-init"},
};

/* ---- functions ---- */

/* Red Hat's profile exports a function `which` around the program of that name. */
static bool is_exported_function(const char *name)
{
    char *variable = xprintf("BASH_FUNC_%s%%%%", name);
    bool  is_exported = getenv(variable) && strcmp(name, "which") != 0;

    free(variable);
    return is_exported;
}

void check_functions(const struct preflight *p)
{
    struct buf names = {0};

    NAMES_EACH (tool, p->mentions->tools)
        if (is_exported_function(tool) && !names_has(p->mentions->functions, tool))
            names_append(&names, tool);
    if (names.len)
        lacks_add(p->lacks, MENDED_IN_PLACE, "a job does not get the exported shell function %s; %s", names.data,
                  names_has(p->mentions->tools, "module") ? "use only tools of the workers' system"
                                                          : "define it in the script");
    buf_free(&names);
}

/* ---- PATH ---- */

static bool is_program(const char *path)
{
    struct stat st;

    return !stat(path, &st) && S_ISREG(st.st_mode) && !access(path, X_OK);
}

/* Returns (owned) the first line of FOLDER/NAME, or NULL. */
static char *first_line(const char *folder, const char *name)
{
    char *path = xprintf("%s/%s", folder, name), *line = NULL;
    bool  is_read = !textfile_read_key(path, &line, &(struct fault){0});

    free(path);
    return is_read ? line : NULL;
}

/* Returns (owned) the version that pyenv chooses in the working directory, or NULL. */
static char *pyenv_version(const char *root)
{
    const char *chosen = getenv("PYENV_VERSION");
    char       *version = chosen && *chosen ? xmemdup(chosen, strcspn(chosen, ":")) : NULL, *folder = getcwd(NULL, 0);

    for (char *slash; !version && folder && (slash = strrchr(folder, '/')); *slash = '\0')
        version = first_line(folder, ".python-version");
    free(folder);
    return version ? version : first_line(root, "version");
}

/* Returns (owned) the program that a shim of pyenv starts; NULL if it searches the rest of PATH. shim is taken. */
static char *follow_pyenv(char *shim)
{
    char  *root = xmemdup(shim, (size_t)(strstr(shim, SHIMS) - shim)), *version = pyenv_version(root), *found = NULL;
    char  *pattern = xprintf("%s/versions/%s{,.*}/bin/%s", root, version ? version : "system", basename(shim));
    glob_t matches = {0};

    if (!glob(pattern, GLOB_BRACE, NULL, &matches))
        for (char **match = matches.gl_pathv; *match; match++)
            found = !found || strverscmp(*match, found) > 0 ? *match : found;
    found = found ? xstrdup(found) : NULL;
    globfree(&matches);
    free(pattern);
    free(version);
    free(root);
    free(shim);
    return found;
}

/* Returns the owned path, or NULL. */
static char *find_program(const char *search_path, const char *name)
{
    char *copy = xstrdup(search_path ? search_path : ""), *rest = copy, *found = NULL;

    for (const char *folder; !found && (folder = strsep(&rest, ":"));) {
        char *path = xprintf("%s/%s", *folder ? folder : ".", name);

        if (is_program(path))
            found = strstr(path, "pyenv" SHIMS) ? follow_pyenv(path) : path;
        else
            free(path);
    }
    free(copy);
    return found;
}

/* Returns (owned) the path that has `name` in place of the program's. */
static char *beside(const char *program, const char *name)
{
    return xprintf("%.*s%s", (int)(basename(program) - program), program, name);
}

static bool is_in_venv(const char *program)
{
    char *mark = beside(program, "../pyvenv.cfg");
    bool  exists = !access(mark, F_OK);

    free(mark);
    return exists;
}

/* A virtual environment links to its Python, but has other packages. The shims of asdf and mise lead to one of the
 * versions beside them. */
static bool is_same_program(const char *own, const char *of_job)
{
    const char *shims = strstr(own, SHIMS);
    char       *folders[] = {beside(own, "."), beside(of_job, ".")};
    bool        is_same = paths_are_same_file(folders[0], folders[1]) ||
                   (paths_are_same_file(own, of_job) && !is_in_venv(own) && !is_in_venv(of_job));

    free(folders[0]);
    free(folders[1]);
    return is_same || (shims && !strncmp(own, of_job, (size_t)(shims - own) + 1));
}

/* True if the user has chosen what the name means in a job. Packages bring Python and the programs beside it. */
static bool is_chosen(const struct preflight *p, const char *tool, const char *own)
{
    char *line;
    bool  is_python_script;

    if (!p->program->packages.path && !preflight_has_param(p, "packages="))
        return p->program->environment &&
               (names_match(PYTHONS, tool) || !strcmp(tool, basename(text_of(p->environment, "interpreter"))));
    line = first_line(*own == '/' ? "" : ".", own);
    is_python_script = line && starts_with(line, "#!") && strstr(line, "python");
    free(line);
    return names_match(PYTHONS, tool) || is_in_venv(own) || is_python_script;
}

/* Returns (owned) the user's program of that name if a job finds another or none; else NULL. */
static char *find_other(const struct preflight *p, const char *tool)
{
    char *own = find_program(getenv("PATH"), tool), *of_job = find_program(text_of(p->environment, "path"), tool);
    char *of_script = find_program(text_or(p->mentions->assigned, "PATH", MENTIONS_UNKNOWN), tool);

    if (own && (of_script || (of_job && is_same_program(own, of_job)) || is_chosen(p, tool, own))) {
        free(own);
        own = NULL;
    }
    free(of_script);
    free(of_job);
    return own;
}

/* Sends the user's virtual environment, or else chooses the fleet's Python. Returns false for any other tool. */
static bool mend_python(const struct preflight *p, const char *tool, const char *own)
{
    const char *bin = is_in_venv(own) ? strstr(own, "/bin/") : NULL;
    char       *venv = xmemdup(own, bin ? (size_t)(bin - own) : 0);
    bool        is_python = names_match(PYTHONS, tool);

    if (bin || is_python)
        lacks_add_option(p->lacks, bin ? "packages" : "env", bin ? venv : text_of(p->environment, "name"));
    free(venv);
    return bin || is_python;
}

void check_tools(const struct preflight *p)
{
    struct buf programs = {0};
    bool       is_only_python = true, is_mended = true;

    NAMES_EACH (tool, p->mentions->tools) {
        bool is_looked_up =
            !strchr(tool, '/') && !names_has(p->mentions->functions, tool) && !is_exported_function(tool);
        char *own = is_looked_up ? find_other(p, tool) : NULL;

        if (own) {
            names_append(&programs, own);
            is_only_python &= names_match(PYTHONS, tool) || is_in_venv(own);
            is_mended &= mend_python(p, tool, own);
        }
        free(own);
    }
    if (programs.len)
        lacks_add(p->lacks, is_mended ? MENDED_BY_EITHER : MENDED_IN_PLACE,
                  "your PATH leads to %s, but a job's leads to another program of that name or to none; %s",
                  programs.data,
                  is_only_python ? "bring your packages with --packages, or accept the fleet's Python with --env"
                                 : "have it installed in /usr on the workers, and write that path");
    buf_free(&programs);
}

/* ---- start-up files ---- */

static bool is_read(const struct preflight *p, const struct startup_file *row)
{
    return preflight_runs(p, row->tools) && (!row->word || preflight_has_text(p, row->word)) &&
           !(row->skipped && preflight_has_text(p, row->skipped));
}

static bool has_content(const char *folder, const char *name)
{
    char       *path = folder && name ? xprintf("%s/%s", folder, name) : NULL;
    struct stat st;
    bool        has = path && !stat(path, &st) && S_ISREG(st.st_mode) && st.st_size;

    free(path);
    return has;
}

void check_startup_files(const struct preflight *p)
{
    for (size_t i = 0; i < sizeof startup_files / sizeof *startup_files; i++) {
        const struct startup_file *row = &startup_files[i];
        const char                *home = getenv("HOME");
        char                      *path;

        if (!is_read(p, row) || (row->local && program_has(p->program, row->local)) ||
            !(has_content(".", row->local) || has_content(home, row->file)))
            continue;
        path = has_content(".", row->local) ? xstrdup(row->local) : xprintf("%s/%s", home, row->file);
        lacks_add(p->lacks, row->local ? MENDED_BY_EITHER : MENDED_IN_PLACE, "a job starts without your %s; %s", path,
                  row->local ? "send it with --with" : "move the settings into the script");
        lacks_add_option(p->lacks, "with", path);
        free(path);
    }
}

/* ---- git ---- */

static bool is_in_repository(void)
{
    char *folder = getcwd(NULL, 0);
    bool  is_found = false;

    for (char *slash; !is_found && folder && (slash = strrchr(folder, '/')); *slash = '\0') {
        char *mark = xprintf("%s/.git", folder);

        is_found = !access(mark, F_OK);
        free(mark);
    }
    free(folder);
    return is_found;
}

/* A script that makes a repository of its own does not mean the user's. */
static bool asks_for_commit(const struct preflight *p)
{
    bool asks = preflight_has_any(p, "describe,rev-parse,rev-list,git log,git show,\"log\",'log'", "");

    return ((asks && preflight_runs(p, "git")) || preflight_has_text(p, "git.Repo")) &&
           !preflight_has_text(p, "git init") && !preflight_has_text(p, "git clone");
}

/* A script may ask git only for a default. */
static bool gets_commit(const struct preflight *p)
{
    NAMES_EACH (name, p->mentions->optional)
        if (names_occur("COMMIT GIT REV VERSION", name) && preflight_is_set(p, name))
            return true;
    return false;
}

void check_git(const struct preflight *p)
{
    if (asks_for_commit(p) && !gets_commit(p) && !program_has(p->program, ".git") && is_in_repository())
        lacks_add(p->lacks, MENDED_IN_PLACE,
                  "the program asks git for the commit, but a job's files are in no repository; pass the commit as an "
                  "argument or with --set");
}
