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
#define OUTPUT_OPTIONS "-o -o=* -out* --out* --save* --log* of=*"
#define FILE_TESTS "-d -e -f -r -s -x"
#define AWK "awk gawk mawk"
#define READ                                                                                                           \
    ". source cd cat head tail cut wc ls sort paste join comm diff cmp find tac nl zcat md5sum sha1sum sha256sum " AWK \
    " " TAKE_PATTERN
#define MAKE_NO_FILES BUILTINS " " READ " " TAKE_TEXT " " CREATE " date hostname git module nproc seq sleep uname which"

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

/* As in `convert a.jpg a.png` and `fit 7 runs/7.csv`. */
static bool is_named_after_argument(const char *const *words, size_t last)
{
    for (size_t i = 1; !words[last + 1] && i < last; i++) {
        char *stem = xmemdup(basename(words[i]), strcspn(basename(words[i]), "."));
        bool  is_named = isalnum((unsigned char)*stem) && names_find_word(words[last], stem) &&
                        !names_match(".py .sh .R .pl .jl", basename(words[i]) + strlen(stem));

        free(stem);
        if (is_named)
            return true;
    }
    return false;
}

static enum file_use use_of_argument(const char *const *words, size_t i)
{
    const char *tool = basename(*words), *option = strchr(words[i], '=') ? words[i] : words[i - 1];

    if (names_match("[ [[ test", tool))
        return names_match(FILE_TESTS, words[i - 1]) ? USE_TESTS : USE_PRINTS;
    if (names_match(CREATE, tool) || (!words[i + 1] && names_match("cp mv ln rsync convert magick ffmpeg sox", tool)))
        return USE_WRITES;
    if (names_match(OUTPUT_OPTIONS, option) && (option == words[i] || !strchr(option, '=')) &&
        !names_match(TAKE_PATTERN, tool))
        return USE_WRITES;
    if (!strcmp(tool, "make") || names_match("-name -iname -path", option))
        return USE_PRINTS;
    if (names_match(READ " cp gzip gunzip", tool))
        return USE_READS;
    return is_named_after_argument(words, i) ? USE_MAY_WRITE : USE_NAMES;
}

/* Any program may pass a shell line on, as in `flock a.lock sh -c LINE`. */
static void scan_argument(struct scan s, const char *const *words, size_t i)
{
    const char   *equals = strchr(words[i], '=');
    enum file_use use = use_of_argument(words, i);

    if (!s.is_in_script && quote_is_shell_line(words, i))
        scan_shell(s, words[i]);
    scan_paths(s, words[i], use == USE_WRITES);
    scan_file_use(s, words[i], use);
    if (equals)
        scan_file_use(s, equals + 1, use == USE_READS ? USE_NAMES : use);
}

/* An unknown start is mostly the script's own folder, as in "$(dirname "$0")/setup.sh". */
static bool scan_script(struct scan s, const char *word, scan_fn *language)
{
    const char *path = starts_with(word, MENTIONS_UNKNOWN "/") ? word + 2 : word;
    char       *below = xprintf("%s/%s", text_or(s.found->assigned, SCAN_FOLDER, "."), path);
    bool        is_found;

    scan_file_use(s, word, language ? USE_TESTS : USE_READS); /* a binary may have been built before */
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
    if (!scan_script(s, file, scan_code) && !scan_script(s, of_package, scan_code))
        s.found->has_run_program = true;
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

/* Returns false if the words have no program, which then comes from the standard input. The arguments are there before
 * the program runs. */
static bool scan_interpreter(struct scan s, const struct interpreter *in, const char *const *words)
{
    bool has_program = false, is_text = false, had_run = s.found->has_run_program, has_run = false;

    for (size_t i = 1; words[i]; i++) {
        const char *word = starts_with(words[i], "--file=") ? strchr(words[i], '=') + 1 : words[i];
        bool        is_open = !has_program || (is_text && !strcmp(words[i - 1], "-e"));

        has_run |= s.found->has_run_program;
        s.found->has_run_program = had_run;
        if (is_open && is_program_text(in, basename(*words), words[i - 1], word)) {
            in->language(s, word);
            has_program = is_text = true;
            continue;
        }
        scan_argument(s, words, i);
        if (!has_program && !strcmp(words[i - 1], "-m")) {
            scan_module(s, word);
            has_program = true;
        }
        if (!has_program && strcmp(words[1], "-") != 0)
            has_program = scan_script(s, word, in->language);
    }
    s.found->has_run_program |= has_run || !has_program;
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

        needs_pattern &= !is_pattern;
        if (is_pattern ? !strcmp(words[i - 1], "-f") : !names_match(TAKE_TEXT, tool) || strchr(words[i], '*'))
            scan_argument(s, words, i);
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
        if (is_wrapped && !s.is_in_script && strchr(*words, '=')) /* as in `env DATA=a.csv fit` */
            scan_file_use(s, strchr(*words, '=') + 1, USE_NAMES);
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

    for (size_t i = 0; i < sizeof interpreters / sizeof *interpreters; i++)
        if (names_match(interpreters[i].names, tool)) {
            scan_tool(s, *words);
            return scan_interpreter(s, &interpreters[i], words) ? NULL : interpreters[i].language;
        }
    scan_arguments(s, tool, words);
    scan_tool(s, *words);
    s.found->has_run_program |= !names_has(s.found->scripts, *words) && !names_match(MAKE_NO_FILES, tool);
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
    if (++s.depth > SCAN_DEPTH_MAX)
        return NULL;
    words = skip_prefixes(s, words);
    return !*words || scan_variable_command(s, words) ? NULL : scan_call(s, words);
}
