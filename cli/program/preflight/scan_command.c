/* SPDX-License-Identifier: Apache-2.0 */
/* scan_command.c - finds the tool, the script and the paths among the words of one command. */
#include "cli/program/preflight/scan.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/member.h"
#include "common/str.h"
#include "common/sys/quote.h"

#define KEYWORDS "if then elif else do while until ! { } time exec command"
#define BUILTINS                                                                                                       \
    ". : [ [[ break case cd continue done echo esac eval exit false fi kill printf pwd return set shift source test "  \
    "trap true ulimit umask wait"
#define DECLARATIONS "export local declare typeset readonly"
#define WRAPPERS "env time nice ionice nohup timeout stdbuf taskset xargs parallel srun mpirun mpiexec xvfb-run"
#define TAKE_TEXT "echo printf basename dirname tr"
#define TAKE_PATTERN "sed grep egrep fgrep zgrep rg jq"
#define CREATE "mkdir mktemp tee touch rm"
#define OUTPUT_OPTIONS "-o -out --out --output --outdir"
#define FILE_TESTS "-d -e -f -r -s -x"
#define READ ". source cat head tail cut wc ls " TAKE_PATTERN
#define MAKE_NO_FILES BUILTINS " " READ " " TAKE_TEXT " " CREATE " date hostname git module nproc seq sleep uname which"
#define AWK "awk gawk mawk"

static const struct interpreter {
    const char *names;
    scan_fn    *language;
    const char *letters; /* that end an option before program text */
} interpreters[] = {
    {"sh bash dash ash ksh zsh", scan_shell, "c"},
    {"python* pypy* ipython*", scan_code, "c"},
    {"Rscript R perl ruby node nodejs julia lua* octave* gnuplot", scan_code, "eE"},
    {"php*", scan_code, "r"},
    {"java " AWK, scan_code, ""},
};

static bool scan_assignment(struct scan s, const char *word)
{
    size_t len = names_length(word);

    if (!len || word[len] != '=')
        return false;
    scan_assign(s, word, len, word + len + 1);
    scan_paths(s, word, false);
    return true;
}

/* Any program may pass a shell line on, as in `flock a.lock sh -c LINE`. */
static void scan_argument(struct scan s, const char *const *words, size_t i, bool is_created)
{
    bool is_read = names_match("[ [[ test", *words) ? names_match(FILE_TESTS, words[i - 1]) : names_match(READ, *words);

    if (!s.is_in_script && quote_is_shell_line(words, i))
        scan_shell(s, words[i]);
    scan_paths(s, words[i], is_created);
    scan_file_use(s, words[i], is_created ? USE_WRITES : is_read ? USE_READS : USE_NAMES);
}

/* An unknown start is mostly the script's own folder, as in "$(dirname "$0")/setup.sh". */
static bool scan_script(struct scan s, const char *word, scan_fn *language)
{
    const char *path = starts_with(word, MENTIONS_UNKNOWN "/") ? word + 2 : word;
    char       *below = xprintf("%s/%s", text_or(s.found->assigned, SCAN_FOLDER, "."), path);
    bool        is_found;

    scan_file_use(s, word, USE_READS);
    is_found = scan_file(s, path, language) || scan_file(s, below, language);
    free(below);
    return is_found;
}

static void scan_module(struct scan s, const char *name)
{
    char *file = xprintf("%s.py", name), *of_package = xprintf("%s/__main__.py", name);

    for (size_t i = 0; name[i]; i++)
        if (name[i] == '.')
            file[i] = of_package[i] = '/';
    if (!scan_script(s, file, scan_code))
        scan_script(s, of_package, scan_code);
    free(file);
    free(of_package);
}

static bool is_program_text(const struct interpreter *in, const char *tool, const char *before, const char *word)
{
    if (names_match(AWK, tool))
        return *word != '-' && !names_match("-f -v -F", before);
    if (*before != '-' || before[1] == '-')
        return !strcmp(before, "--eval");
    return strpbrk(in->language == scan_shell ? before : before + strlen(before) - 1, in->letters);
}

/* Returns false if the words have no program, which then comes from the standard input. */
static bool scan_interpreter(struct scan s, const struct interpreter *in, const char *const *words)
{
    bool has_program = false, is_text = false;

    for (size_t i = 1; words[i]; i++) {
        const char *word = starts_with(words[i], "--file=") ? strchr(words[i], '=') + 1 : words[i];
        bool        is_open = !has_program || (is_text && !strcmp(words[i - 1], "-e"));

        if (is_open && is_program_text(in, basename(*words), words[i - 1], word)) {
            in->language(s, word);
            has_program = is_text = true;
            continue;
        }
        scan_argument(s, words, i, names_match(OUTPUT_OPTIONS, words[i - 1]));
        if (!has_program && !strcmp(words[i - 1], "-m")) {
            scan_module(s, word);
            has_program = true;
        }
        if (!has_program && strcmp(words[1], "-") != 0)
            has_program = scan_script(s, word, in->language);
    }
    return has_program;
}

static void scan_make(struct scan s, const char *const *words)
{
    const char *file = "Makefile";
    struct buf  goals = {0};

    for (size_t i = 1; words[i]; i++)
        if (!strcmp(words[i - 1], "-f"))
            file = words[i];
        else if (!scan_assignment(s, words[i]) && *words[i] != '-' && !isdigit((unsigned char)*words[i]))
            names_append(&goals, words[i]);
    scan_assign(s, SCAN_MAKE_GOALS, strlen(SCAN_MAKE_GOALS), goals.len ? goals.data : "");
    buf_free(&goals);
    if (!scan_script(s, file, scan_makefile))
        scan_script(s, "makefile", scan_makefile);
}

static void scan_arguments(struct scan s, const char *tool, const char *const *words)
{
    bool needs_pattern = names_match(TAKE_PATTERN, tool);

    for (size_t i = 1; words[i]; i++) {
        bool is_pattern =
            names_match(TAKE_PATTERN, tool) && *words[i] != '-' && (needs_pattern || !strcmp(words[i - 1], "-e"));
        bool is_created = names_match(CREATE, tool) || names_match(OUTPUT_OPTIONS, words[i - 1]) ||
                          (!words[i + 1] && names_match("cp mv rsync", tool));

        needs_pattern &= !is_pattern;
        if (is_pattern ? !strcmp(words[i - 1], "-f") : !names_match(TAKE_TEXT, tool) || strchr(words[i], '*'))
            scan_argument(s, words, i, is_created);
    }
}

/* Returns false for a command whose arguments are not names of variables. */
static bool scan_variable_command(struct scan s, const char *const *words)
{
    bool is_loop = names_match("for select", *words);

    if (!is_loop && !names_match(DECLARATIONS " read mapfile getopts unset printenv", *words))
        return false;
    for (size_t i = 1; words[i]; i++)
        if (is_loop && i > 1) {
            scan_paths(s, words[i], false);
            scan_file_use(s, words[i], USE_READS);
        } else if (!strcmp(*words, "printenv")) {
            scan_read(s, words[i], names_length(words[i]), false);
        } else if (!scan_assignment(s, words[i]) && !names_match("export readonly", *words)) {
            scan_assign(s, words[i], names_length(words[i]), MENTIONS_UNKNOWN);
        }
    return true;
}

/* A file at an absolute path is reported as a whole. The shell also searches PATH, as for `source activate`. */
static void scan_sourced(struct scan s, const char *word)
{
    if (*word != '/' && !scan_script(s, word, scan_shell))
        names_add(&s.found->tools, word);
}

static void scan_tool(struct scan s, const char *word)
{
    if (strchr(word, '/')) {
        scan_paths(s, word, false);
        scan_script(s, word, NULL);
    }
    if (*word && !names_match(BUILTINS, word))
        names_add(&s.found->tools, word);
}

/* Returns the words from the real command on. The values of a wrapper's options are taken to be numbers. */
static const char *const *skip_prefixes(struct scan s, const char *const *words)
{
    for (bool is_wrapped = false; *words; words++) {
        if (names_match(KEYWORDS, *words) || **words == '-' || scan_assignment(s, *words))
            continue;
        if (is_wrapped && (isdigit((unsigned char)**words) || names_match("{} " MENTIONS_UNKNOWN, *words)))
            continue;
        if (!names_match(WRAPPERS, basename(*words)))
            break;
        scan_tool(s, *words);
        is_wrapped = true;
    }
    return words;
}

/* words: from the real command on. */
static scan_fn *scan_call(struct scan s, const char *const *words)
{
    const char *tool = basename(*words);

    scan_tool(s, *words);
    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        if (names_match(interpreters[i].names, tool))
            return scan_interpreter(s, &interpreters[i], words) ? NULL : interpreters[i].language;
    scan_arguments(s, tool, words);
    if (!strcmp(tool, "make"))
        scan_make(s, words);
    else if (words[1] && names_match("eval trap", tool))
        scan_shell(s, words[1]);
    else if (words[1] && names_match(". source", tool))
        scan_sourced(s, words[1]);
    else if (words[1] && !strcmp(tool, "cd"))
        scan_assign(s, SCAN_FOLDER, strlen(SCAN_FOLDER), words[1]);
    return NULL;
}

scan_fn *scan_command(struct scan s, const char *const *words)
{
    scan_fn *language;

    if (++s.depth > SCAN_DEPTH_MAX)
        return NULL;
    words = skip_prefixes(s, words);
    if (!*words || scan_variable_command(s, words))
        return NULL;
    language = scan_call(s, words);
    s.found->has_run_program |= !language && !names_match(MAKE_NO_FILES, basename(*words));
    return language;
}
