/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted.c - warns of a value that a program may run as code, in a sweep that has no sandbox.
 *
 * common/sys/quote.h quotes values for the interpreters that it knows. Other programs get them unchanged, and working
 * sweeps rely on that, so this file only warns. It follows a value through each command that gets it. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/program/preflight/names.h"
#include "cli/sweep/sweep.h"
#include "common/str.h"
#include "common/sys/quote.h"

#define OPERATORS "`;&|<>\n"
#define SYNTAX OPERATORS "$()'\"\\"
#define SPLITTING " \t*?[{" /* often meant in a list of options, but not in a file's name */
#define NESTING_MAX 4
#define ANY 1000

/* Lists are patterns of names_match. */
#define WRAPPERS                                                                                                       \
    "env time nice ionice chrt nohup setsid timeout stdbuf taskset numactl flock xargs srun mpirun mpiexec xvfb-run "  \
    "sshpass sudo exec command conda mamba micromamba uv pixi"
#define REMOTE_SHELLS "ssh rsh autossh"
#define PRINTERS "echo printf"
#define TAKE_TEXT PRINTERS " grep egrep fgrep zgrep rg cp mv ln mkdir touch cat"
#define TEXT_OPTIONS "-m --message* --title* --label* --name* --comment* --caption* --desc* -title -label -comment"
#define READ_SCRIPTS "sh bash dash ksh zsh csh tcsh at batch sbatch qsub bsub"

/* Programs that run text which quote.h does not quote for. */
static const struct runner {
    const char *names;
    const char *options;  /* before that text; NULL: it joins its arguments */
    size_t      operands; /* how many may come before the text */
} runners[] = {
    {REMOTE_SHELLS " sg", NULL, 1}, /* first, for check_wrapped_ssh */
    {"watch parallel sem bsub qsub qrsh pdsh clush pssh parallel-ssh tmux hyperfine", NULL, 0},
    {"flock script", "-c --command", 1},
    {"su runuser", "-c --command --session-command", ANY},
    {"csh tcsh rbash yash posh rc nu xonsh elvish pwsh expect", "-c -Command", 0},
    {"sbatch", "--wrap", ANY},
    {"nix-shell", "--run --command", ANY},
    {"julia lua* octave* gnuplot matlab emacs", "-e -E -r --eval -batch", 0},
    {"psql mysql mariadb duckdb vim gdb", "-c -e -ex --command --execute", ANY},
    {"tar split", "--to-command --use-compress-program --filter", ANY},
};

/* One value at one placeholder. */
struct search {
    const char *value;
    const char *rest;        /* the argument's text after the placeholder */
    bool        is_expanded; /* it comes from a variable, so nothing has quoted it */
    int         nesting;
    bool        is_traced; /* into the text of a program that the command runs */
    char       *program;   /* owned: the one that may run it, or NULL */
};

static char *const shell[] = {"sh", "-c", NULL};

static quote_visit_fn inspect;

/* ---- the value ---- */

static bool names_file(const char *value) { return !lstat(value, &(struct stat){0}); }

static bool has_syntax(const char *value)
{
    return strpbrk(value, SYNTAX) || (strpbrk(value, SPLITTING) && names_file(value));
}

static bool has_operator(const char *value) { return strpbrk(value, OPERATORS) || strstr(value, "$("); }

static bool needs_quotes(char *const *words, size_t count, const char *before, const char *value)
{
    struct buf arg = {0};
    bool       is_changed;

    buf_text(&arg, before);
    is_changed = !quote_value(words, count, &arg, value, " ") || arg.len != strlen(before) + strlen(value);
    buf_free(&arg);
    return is_changed;
}

static void blame(struct search *s, const char *program)
{
    if (!s->program)
        s->program = xstrdup(basename(program));
}

/* The program runs a line that has the value after `before`. Quotes in that line protect it from one shell only. */
static void check_line(struct search *s, const char *program, const char *before)
{
    char *line = xprintf(" %s", before); /* so that it is not taken for an option */

    if (has_syntax(s->value) && needs_quotes(shell, 2, line, s->value)) {
        blame(s, program);
    } else if (s->nesting < NESTING_MAX) {
        s->nesting++;
        quote_trace(shell, 2, line, inspect, s);
        s->nesting--;
    }
    free(line);
}

/* A value that is the whole command is meant to run, unless it is a file's name. */
static void check_command(struct search *s, const char *program)
{
    if (has_syntax(s->value) && names_file(s->value))
        blame(s, program);
}

/* ---- the command that gets it ---- */

static bool is_whole_word(const struct search *s, const struct quote_place *p)
{
    return !*p->before && (p->depth || !*s->rest);
}

/* Returns the index of the first word that is no assignment. */
static size_t find_program(const struct quote_place *p)
{
    size_t at = 0;

    while (at + 1 < p->count && p->words[at][names_length(p->words[at])] == '=')
        at++;
    return at;
}

/* After word `at`. A number is taken to be the value of an option. */
static size_t count_operands(const struct quote_place *p, size_t at)
{
    size_t count = 0;

    while (++at < p->count)
        count += *p->words[at] != '-' && p->words[at][strspn(p->words[at], "0123456789")];
    return count;
}

/* The runner gets the words after word `at` as one line. */
static void check_joined(struct search *s, const struct quote_place *p, size_t at, const char *runner)
{
    struct buf line = {0};

    for (size_t i = at + 1; i < p->count; i++)
        buf_printf(&line, "%s ", p->words[i]);
    buf_printf(&line, "%s", p->before);
    if (!strstr(line.data, " ::: ")) /* GNU parallel quotes its own values */
        check_line(s, runner, line.data);
    buf_free(&line);
}

/* Returns the start of the text if the value is in that of one of these options, else NULL. */
static const char *text_of_option(const struct quote_place *p, const char *options)
{
    const char *last = p->words[p->count - 1], *equals = strchr(p->before, '=');
    bool        is_cluster = *last == '-' && last[1] && last[1] != '-';
    char       *name = xmemdup(p->before, equals ? (size_t)(equals - p->before) : 0);
    bool        is_attached = names_match(options, name);

    free(name);
    if (is_attached)
        return equals + 1;
    if (names_match(options, last) || (is_cluster && names_match(options, (char[]){'-', last[strlen(last) - 1], 0})))
        return p->before;
    return NULL;
}

/* Returns false if the runner, which is word `at`, does not run the argument with the value. */
static bool check_runner(struct search *s, const struct quote_place *p, size_t at, const struct runner *r)
{
    const char *text = r->options ? text_of_option(p, r->options) : p->before;
    bool        is_first = count_operands(p, at) <= r->operands;

    if (p->is_stdin && is_first && (!r->options || names_match(READ_SCRIPTS, basename(p->words[at]))))
        check_line(s, p->words[at], p->before);
    else if (p->is_stdin || !text || (r->options && !is_first))
        return false;
    else if (is_first && is_whole_word(s, p))
        check_command(s, p->words[at]);
    else if (r->options)
        check_line(s, p->words[at], text);
    else
        check_joined(s, p, at, p->words[at]);
    return true;
}

/* is_quoted: for an interpreter among the words. That is the shell of `su -s /bin/sh -c`, but not the one of ssh. */
static bool check_runners(struct search *s, const struct quote_place *p, bool is_quoted)
{
    size_t first = find_program(p), end = names_match(WRAPPERS, basename(p->words[first])) ? p->count : first + 1;

    for (size_t at = first; at < end; at++)
        for (const struct runner *r = runners; r < runners + sizeof runners / sizeof *runners; r++)
            if (names_match(r->names, basename(p->words[at])) && !(is_quoted && r->options) &&
                check_runner(s, p, at, r))
                return true;
    return false;
}

/* Any program may start ssh, as strace and find do. It needs a host before the value, unlike in `grep ssh {}`. */
static bool check_wrapped_ssh(struct search *s, const struct quote_place *p)
{
    if (names_match(TAKE_TEXT, basename(p->words[find_program(p)])))
        return false;
    for (size_t at = 1; at < p->count; at++)
        if (names_match(REMOTE_SHELLS, basename(p->words[at])) && count_operands(p, at) > 0)
            return check_runner(s, p, at, runners);
    return false;
}

static bool is_piped_to_shell(const char *rest)
{
    const char *end = rest + strcspn(rest, "|;\n");
    const char *next = *end == '|' ? end + 1 + strspn(end + 1, " ") : "";
    char       *word = xmemdup(next, strcspn(next, " ;)\n"));
    bool        is_shell = names_match(READ_SCRIPTS, basename(word)) ||
                    (!strcmp(word, "xargs") && (strstr(next, " -I") || strstr(next, " -i")) && strstr(next, " -c "));

    free(word);
    return is_shell;
}

static bool begins_with_folder(const char *text)
{
    const char *slash = strrchr(text, '/');
    char       *folder = xmemdup(text, slash ? (size_t)(slash - text) : 0);
    bool        is_folder = slash && names_file(folder) && !strpbrk(slash, " \t");

    free(folder);
    return is_folder;
}

/* Any program may pass an argument to a shell. One that has several words of its own may be meant for that. */
static void check_unknown(struct search *s, const struct quote_place *p, const char *program)
{
    bool has_blank =
        (strpbrk(p->before, " \t") && !begins_with_folder(p->before)) || (!p->depth && strpbrk(s->rest, " \t"));

    if (has_blank && !p->is_stdin && !names_match(TAKE_TEXT, program) && !text_of_option(p, TEXT_OPTIONS) &&
        has_operator(s->value))
        check_line(s, program, p->before);
}

static void inspect(void *ctx, const struct quote_place *p)
{
    struct search *s = ctx;
    const char    *program;
    bool           is_quoted;

    if (!p->count || (s->nesting && !p->depth)) /* the latter is the shell of check_line */
        return;
    s->is_traced |= p->depth > 0;
    program = basename(p->words[find_program(p)]);
    is_quoted = !p->is_stdin && needs_quotes(p->words, p->count, *p->before ? p->before : " ", "\\");
    if (check_runners(s, p, is_quoted) || check_wrapped_ssh(s, p))
        return;
    if (!strcmp(program, "eval")) {
        if (s->is_expanded)
            check_joined(s, p, find_program(p), program);
    } else if (is_quoted) {
        if (!p->depth && is_whole_word(s, p))
            check_command(s, program);
        else if (p->depth && s->is_expanded && names_match(READ_SCRIPTS, program))
            check_line(s, program, p->before);
    } else if (p->depth && names_match(PRINTERS, program) && is_piped_to_shell(s->rest)) {
        check_joined(s, p, find_program(p), "sh");
    } else if (!strcmp(program, "make") && strchr(p->before, '=')) {
        check_line(s, program, "");
    } else {
        check_unknown(s, p, program);
    }
}

/* ---- one run ---- */

/* Follows the value to where the shell line in word `at` expands one of these variables. */
static void trace_variables(struct search *s, char *const *words, size_t at, const char *names)
{
    char quote = 0;

    s->is_expanded = true;
    for (const char *c = words[at]; *c; c++)
        if (*c == '\\' && c[1] && quote != '\'') {
            c++;
        } else if (strchr("'\"", *c) && (!quote || quote == *c)) {
            quote = quote ? '\0' : *c;
        } else if (*c == '$' && quote != '\'') {
            const char *start = c + 1 + (c[1] == '{');
            char       *name = xmemdup(start, names_length(start) ? names_length(start) : *start != '\0');
            char       *before = xmemdup(words[at], (size_t)(c - words[at]));

            s->rest = start + strlen(name);
            if (names_match(names, *name == '*' ? "@" : name) && (c[1] != '{' || *s->rest == '}'))
                quote_trace(words, at, before, inspect, s);
            free(before);
            free(name);
        }
}

/* Returns the NAME of a text that ends with NAME= or NAME=", else "". Owned. */
static char *assigned_name(const char *before)
{
    const char *equals = strrchr(before, '='), *start = equals;

    if (!equals || equals[1 + strspn(equals + 1, "'\"")])
        return xstrdup("");
    while (start > before && (isalnum((unsigned char)start[-1]) || start[-1] == '_'))
        start--;
    return xmemdup(start, (size_t)(equals - start));
}

/* For a value in word `at` that becomes a variable, as in: sh -c 'eval "cat $1"' sh {}, or env F={} sh -c .. */
static void trace_expansions(struct search *s, const struct template *t, char *const *words, size_t at,
                             const char *before)
{
    for (size_t i = 0; i < t->count; i++)
        if (t->words[i].is_shell_line) {
            char *names = i < at ? xprintf("%zu%s", at - i - 1, at > i + 1 ? " @" : "") : assigned_name(before);

            trace_variables(s, words, i, names);
            free(names);
        }
}

/* A string of Python or the like is quoted for a shell only directly in a known call. Others may reach one too. */
static void check_code(struct search *s, char *const *words, size_t at, const char *before)
{
    static const char *const calls[] = {"shell=True", "system(", "system2(", "popen(", "getoutput(", "exec(", NULL};

    if (s->is_traced || !has_operator(s->value) || !needs_quotes(words, at, before, "\\"))
        return;
    for (const char *const *call = calls; *call; call++)
        if (strstr(before, *call) || strstr(s->rest, *call))
            blame(s, "the shell that this code starts");
}

/* Returns the word's own text from piece `from` up to the placeholder of `last`, with an x for each other. Owned. */
static char *own_text(const struct piece *from, const struct piece *last)
{
    struct buf text = {0};

    for (const struct piece *p = from; p <= last; p++)
        buf_printf(&text, "%.*s%s", (int)p->len, p->text, p < last ? "x" : "");
    return buf_detach(&text);
}

/* Returns the program that may run the value after this piece of word `at` (owned), or NULL. */
static char *find_runner(const struct template *t, char *const *words, size_t at, const struct piece *p,
                         const char *value)
{
    const struct word *w = &t->words[at];
    char              *before = own_text(w->pieces, p), *rest = own_text(p + 1, w->pieces + w->count - 1);
    struct search      s = {.value = value, .rest = rest};

    quote_trace(words, at, before, inspect, &s);
    check_code(&s, words, at, before);
    trace_expansions(&s, t, words, at, before);
    free(before);
    free(rest);
    return s.program;
}

void sweep_warn_of_unquoted(struct sweep *s, int64_t number, const struct command_line *line)
{
    const struct template *t = &s->template;

    for (size_t at = 0; s->program.is_in_place && at < t->count; at++)
        for (const struct piece *p = t->words[at].pieces; !s->has_named_unquoted && p->after.column != NO_COLUMN; p++) {
            char *value = placeholder_value(t->grid, &p->after, number);
            char *program = strpbrk(value, SYNTAX SPLITTING) ? find_runner(t, line->words, at, p, value) : NULL;

            if (program)
                complain("the value '%.60s' of run %lld is not quoted for %.60s, so parts of it may run as code, "
                         "without a sandbox. Unless that is meant, cancel the sweep, and pass the value to a script "
                         "that uses \"$1\"",
                         value, (long long)number, program);
            s->has_named_unquoted = program != NULL;
            free(program);
            free(value);
        }
}
