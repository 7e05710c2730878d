/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted.c - follows a value through each command that gets it.
 *
 * Two rules find most places: the value follows a program that joins its arguments, or its argument has blanks of its
 * own. They cannot tell `flock l -c ./{}` from `gzip -c ./{}`, so there is also a table of options. */
#include "common/sys/unquoted.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/str.h"
#include "common/sys/quote_impl.h"
#include "common/sys/unquoted_text.h"

#define SYNTAX OPERATORS "$()'\"\\"
#define SPLITTING " \t*?[{"
#define BETWEEN_WORDS " \t<>|"
#define IDENTIFIER "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_0123456789"
#define SCRIPTS "@(./*|*.py|*.sh|python*|Rscript)"
#define NESTING_MAX 4
#define WORK_MAX (8 << 20) /* bytes read for one command, which take less than a second */
#define ANY 1000
#define PROGRAM_BYTES 64

/* Lists for quote_is_listed. */
#define PLAIN_WRAPPERS "env time nice ionice nohup setsid timeout exec command builtin busybox"
#define WRAPPERS                                                                                                       \
    PLAIN_WRAPPERS " chrt stdbuf taskset numactl flock xargs srun mpirun mpiexec xvfb-run sshpass sudo doas conda "    \
                   "mamba micromamba uv pixi strace unshare chroot"
#define TEXT_OPTIONS                                                                                                   \
    "-m --message* --title* --label* --name* --comment* --caption* --desc* --subject* --text* --prompt* --xlabel "     \
    "--ylabel --out --output* -title -label -comment"
#define COMMAND_OPTIONS "shell -c --cmd --command --exec --run"
#define BSUB_OPTIONS "-i -is -o -oo -e -eo -cwd -outdir -J -q -n -m -M -P -R -W -G -g -u -w -gpu" /* with a value */

/* Programs that run text which quote.h does not quote for. */
static const struct runner {
    const char *names;
    const char *options;  /* before that text; NULL: it joins its arguments */
    size_t      operands; /* how many may come before the text */
} runners[] = {
    {REMOTE_SHELLS " sg", nullptr, 1},
    {"watch parallel sem bsub qsub qrsh pdsh clush pssh parallel-ssh tmux hyperfine", nullptr, 0},
    {"flock script", "-c --command", 1},
    {"su runuser", "-c --command --session-command", ANY},
    {"csh tcsh rbash yash posh rc nu xonsh elvish pwsh expect", "-c -Command", 0},
    {"env", "-S --split-string", 0},
    {"sbatch", "--wrap", ANY},
    {"nix-shell", "--run --command", ANY},
    {"julia lua* octave* gnuplot matlab emacs", "-e -E -r --eval -batch", 0},
    {"psql mysql mariadb duckdb vim gdb", "-c -e -ex --command --execute", ANY},
    {"tar split", "--to-command --use-compress-program --filter", ANY},
};

enum finding { FOUND_CODE, FOUND_GUESS, FOUND_OPTION, FOUND_SED, FOUND_TOO_LONG };

/* One value at one placeholder. */
struct search {
    const struct unquoted_site *site;
    const char                 *value;
    const char                 *before, *rest; /* the outermost argument's text around the value */
    bool                        is_expanded;   /* it comes from an expansion, so nothing has quoted it */
    bool                        has_text;      /* a variable gets other words before the value */
    int                         nesting;
    size_t                      command_cost; /* of reading the command once */
    enum finding                finding;
    struct buf                  variables; /* the names of those that get the value, each with a blank after it */
    char                        suspect[PROGRAM_BYTES]; /* it runs the value, unless a shell line within quotes that */
    char                        program[PROGRAM_BYTES]; /* the one that may run it, or "" */
};

static char *const shell[] = {"sh", "-c", nullptr};

static quote_visit_fn inspect;

/* ---- the value ---- */

static bool exists(const char *path) { return !lstat(path, &(struct stat){}); }

static bool names_file(const struct search *s) { return s->site->is_path || (s->site->is_local && exists(s->value)); }

static bool has_syntax(const struct search *s) { return strpbrk(s->value, SYNTAX SPLITTING); }

static bool has_operator(const char *value) { return strpbrk(value, OPERATORS) || strstr(value, "$("); }

static bool needs_quotes(char *const *words, size_t count, const char *before, const char *value)
{
    struct buf arg = {};
    bool       is_changed;

    buf_text(&arg, before);
    is_changed = !quote_value(words, count, &arg, value, " ") || arg.len != strlen(before) + strlen(value);
    buf_free(&arg);
    return is_changed;
}

/* For an interpreter that quote.h knows. Every place in such a text changes or refuses this value, also a comment. */
static bool is_program_text(char *const *words, size_t count, const char *before)
{
    return needs_quotes(words, count, *before ? before : " ", "\\\n");
}

static void blame(struct search *s, const char *program)
{
    if (!*s->program)
        snprintf(s->program, sizeof s->program, "%s", basename(program));
}

static void blame_for(struct search *s, const char *program, enum finding finding)
{
    if (!*s->program)
        s->finding = finding;
    blame(s, program);
}

static void follow(struct search *s, char *const *words, size_t count, const char *before)
{
    quote_trace(words, count, before, inspect, s);
    if (!*s->program)
        memcpy(s->program, s->suspect, sizeof s->program);
}

/* The program runs a line that has the value after `before`. Quotes in that line protect it from one shell only. */
static void check_line(struct search *s, const char *program, const char *before)
{
    char *line = xprintf(" %s", before); /* so that it is not taken for an option */

    if (has_syntax(s) && needs_quotes(shell, 2, line, s->value)) {
        blame(s, program);
    } else if (s->nesting < NESTING_MAX) {
        s->nesting++;
        follow(s, shell, 2, line);
        s->nesting--;
    }
    free(line);
}

/* ---- the argument ---- */

/* Returns how many bytes of s->rest belong to the argument with the value. */
static size_t measure_tail(const struct search *s, const struct quote_place *p)
{
    size_t outer = strlen(s->before), inner = strlen(p->before);
    char   opening = outer > inner ? s->before[outer - inner - 1] : ' ';

    if (!p->depth)
        return strlen(s->rest);
    if (opening == '"' || opening == '\'')
        return strcspn(s->rest, (char[]){opening, '\\', '\0'});
    return strcspn(s->rest, p->is_stdin ? "\n" : OPERATORS " \t)'\"");
}

static bool is_whole_word(const struct search *s, const struct quote_place *p)
{
    return !*p->before && !measure_tail(s, p) && !(s->is_expanded && s->has_text);
}

/* For a value at the start of a program's text. If it is all of that text, it is meant to run, unless it is a file's
 * name. */
static bool is_unasked_command(const struct search *s, const struct quote_place *p)
{
    return has_syntax(s) && (!is_whole_word(s, p) || names_file(s));
}

static bool has_several_words(const struct search *s, const struct quote_place *p)
{
    const char *slash = strrchr(p->before, '/');
    char       *folder = xmemdup(p->before, slash ? (size_t)(slash - p->before) : 0);
    bool        is_in_folder = s->site->is_local && slash && exists(folder) && !strpbrk(slash, " \t");

    free(folder);
    return (strpbrk(p->before, BETWEEN_WORDS) && !is_in_folder) || strcspn(s->rest, BETWEEN_WORDS) < measure_tail(s, p);
}

/* Returns the start of the text if the value is in that of one of these options, else NULL. */
static const char *text_of_option(const struct quote_place *p, const char *options)
{
    const char *last = p->words[p->count - 1], *equals = strchr(p->before, '=');
    bool        is_cluster = *last == '-' && last[1] && last[1] != '-';
    char       *name = xmemdup(p->before, equals ? (size_t)(equals - p->before) : 0);
    bool        is_attached = equals && quote_is_listed(options, name);

    free(name);
    if (is_attached)
        return equals + 1;
    if (*p->before == '-' && p->before[1] && quote_is_listed(options, (char[]){'-', p->before[1], 0}))
        return p->before + 2;
    if (quote_is_listed(options, last) ||
        (is_cluster && quote_is_listed(options, (char[]){'-', last[strlen(last) - 1], 0})))
        return p->before;
    return nullptr;
}

/* ---- the command ---- */

/* Also a duration, but not the address of a host. */
static bool is_number(const char *word)
{
    char *end;

    return isdigit((unsigned char)*word) && strtod(word, &end) >= 0 && (!*end || (!end[1] && strchr("smhd", *end)));
}

/* Returns the index of the program, after assignments and wrappers. It stops at a wrapper with options of its own. */
static size_t find_program(const struct quote_place *p)
{
    size_t found = p->count - 1;

    for (size_t at = 0, wrappers = 0; at < p->count; at++) {
        const char *word = p->words[at];

        if (word[strspn(word, IDENTIFIER)] == '=' || (wrappers && (is_number(word) || !strcmp(word, "-n"))))
            continue;
        if (wrappers && *word == '-')
            break;
        found = at;
        if (!quote_is_listed(PLAIN_WRAPPERS, basename(word)))
            break;
        wrappers++;
    }
    return found;
}

static bool has_word(const struct quote_place *p, const char *list)
{
    for (size_t at = 0; at < p->count; at++)
        if (quote_is_listed(list, p->words[at]))
            return true;
    return false;
}

/* Returns the index after the last word that may be the program. After a wrapper, that is the user's own script. */
static size_t end_of_programs(const struct quote_place *p)
{
    size_t at = find_program(p);

    if (!quote_is_listed(WRAPPERS, basename(p->words[at])))
        return at + 1;
    if (has_word(p, "flock")) /* its lock may have any name */
        return p->count;
    while (++at < p->count)
        if (!fnmatch(SCRIPTS, p->words[at], FNM_EXTMATCH) &&
            (*p->words[at - 1] != '-' || strchr(p->words[at - 1], '=')))
            return at + 1;
    return p->count;
}

/* Returns the index of one of these programs, or p->count. */
static size_t find_among(const struct quote_place *p, const char *names)
{
    for (size_t at = find_program(p), end = end_of_programs(p); at < end; at++)
        if (quote_is_listed(names, basename(p->words[at])))
            return at;
    return p->count;
}

/* After word `at`. A number is taken to be the value of an option. */
static size_t count_operands(const struct quote_place *p, size_t at)
{
    size_t count = 0;

    while (++at < p->count)
        count += *p->words[at] != '-' && !is_number(p->words[at]);
    return count;
}

/* The runner gets the words after word `at` as one line. */
static void check_joined(struct search *s, const struct quote_place *p, size_t at, const char *runner)
{
    struct buf line = {};

    for (size_t i = at + 1; i < p->count; i++)
        buf_printf(&line, "%s ", p->words[i]);
    buf_printf(&line, "%s", p->before);
    if (!strstr(line.data, " ::: ")) /* GNU parallel quotes its own values */
        check_line(s, runner, line.data);
    buf_free(&line);
}

/* qsub starts a script, unless it has -b. And bsub does not run the values of its own options. */
static bool is_submitted_as_data(const struct quote_place *p, size_t at, const char *name)
{
    if (strcmp(name, "bsub") != 0)
        return !strcmp(name, "qsub") && !has_word(p, "-b");
    while (++at < p->count && *p->words[at] == '-')
        at += quote_is_listed(BSUB_OPTIONS, p->words[at]);
    return at > p->count;
}

/* Returns false if the runner, which is word `at`, does not run the argument with the value. */
static bool check_runner(struct search *s, const struct quote_place *p, size_t at, const struct runner *r)
{
    const char *text = r->options ? text_of_option(p, r->options) : p->before, *name = basename(p->words[at]);
    size_t      operands = count_operands(p, at);
    bool        is_first = operands <= r->operands;

    if (p->is_stdin && is_first && (!r->options || quote_is_listed(SHELLS " " SUBMITTERS, name)))
        check_line(s, name, p->before);
    else if (p->is_stdin || !text || (r->options ? !is_first : operands < r->operands) ||
             is_submitted_as_data(p, at, name))
        return false;
    else if (r->options && (*text || measure_tail(s, p)))
        check_line(s, name, text);
    else if (!r->options && !(is_first && is_whole_word(s, p)))
        check_joined(s, p, at, name);
    else if (has_syntax(s) && names_file(s))
        blame(s, name);
    return true;
}

/* Any program may start these. ssh needs a host before the value, unlike in `fit --via ssh {}` and rsync -e. */
static bool is_wrapped_runner(const struct quote_place *p, size_t at)
{
    const char *name = basename(p->words[at]);

    return quote_is_listed("flock su runuser sbatch csh tcsh", name) ||
           (quote_is_listed(REMOTE_SHELLS, name) && count_operands(p, at) && find_among(p, "rsync") == p->count);
}

/* is_quoted: for an interpreter among the words. That is the shell of `su -s /bin/sh -c`, but not the one of ssh. */
static bool check_runners(struct search *s, const struct quote_place *p, bool is_quoted)
{
    for (size_t at = find_program(p), end = end_of_programs(p); at < p->count; at++)
        for (const struct runner *r = runners; r < runners + countof(runners); r++)
            if ((at < end || is_wrapped_runner(p, at)) && quote_is_listed(r->names, basename(p->words[at])) &&
                !(is_quoted && r->options) && check_runner(s, p, at, r))
                return true;
    return false;
}

/* Returns false if the value is not in a sed script. GNU sed runs commands with e, and writes files with w. */
static bool check_sed(struct search *s, const struct quote_place *p)
{
    size_t      at = find_among(p, "sed gsed");
    const char *script;

    if (at == p->count || p->is_stdin)
        return false;
    script = text_of_option(p, "-e --expression");
    while (++at < p->count && *p->words[at] == '-') /* count_operands would take the script 1d for a duration */
        continue;
    if (!script && *p->before != '-' && at == p->count && !has_word(p, "-f* --file* -e* --expression*"))
        script = p->before;
    if (script &&
        (is_whole_word(s, p) ? is_unasked_command(s, p)
                             : unquoted_breaks_sed(script, s->value, has_word(p, "-E* -r* -nE -nr --regexp*"))))
        blame_for(s, "sed", FOUND_SED);
    return script;
}

/* Perl's <> and its open with two arguments run a file name that begins or ends with a bar. */
static void check_perl(struct search *s, const struct quote_place *p)
{
    const char *bar = strrchr(s->value, '|');
    bool        is_pipe = bar && (!bar[1 + strspn(bar + 1, " \t\n")] || s->value[strspn(s->value, " \t\n")] == '|');

    if (find_among(p, "perl perl5*") < p->count &&
        ((is_pipe && names_file(s)) || unquoted_breaks_substitution(p->before, s->value)))
        blame(s, "perl");
}

/* A string of Python or the like is quoted for a shell only directly in a known call. Others may reach one too. */
static bool may_reach_shell(const struct search *s, const struct quote_place *p)
{
    bool has_pipes = find_among(p, "awk gawk mawk nawk perl") < p->count;
    bool evaluates = unquoted_evaluates_text(p->before, has_pipes) || unquoted_evaluates_text(s->rest, has_pipes);

    if (!p->depth && !strcmp(p->words[p->count - 1], "-v")) /* awk's code comes after its variables */
        for (char *const *word = s->site->words + s->site->at + 1; *word; word++)
            evaluates |= unquoted_evaluates_text(*word, false);
    return evaluates && has_operator(s->value);
}

/* The argument is the text of an interpreter that quote.h knows. */
static void check_interpreter(struct search *s, const struct quote_place *p, const char *program)
{
    size_t at = find_among(p, SHELLS);

    for (size_t i = 0; i < p->count; i++)
        if (quote_is_shell_line((const char *const *)p->words, i)) /* the words after it are only its arguments */
            return;
    if (s->is_expanded) {
        if (!p->depth || at == p->count) /* the shell that expands it, or a script's own business */
            return;
        if (*p->before)
            check_line(s, p->words[at], p->before);
        else if (is_unasked_command(s, p))
            blame(s, p->words[at]);
    } else if (at < p->count && unquoted_runs_in_arithmetic(p->before, s->value, s->rest)) {
        blame(s, p->words[at]);
    } else if (*p->before ? may_reach_shell(s, p) : is_unasked_command(s, p)) {
        snprintf(s->suspect, sizeof s->suspect, "%s", at < p->count ? basename(p->words[at]) : program);
    }
}

/* The value is in a here-document or here-string. */
static void check_stdin(struct search *s, const struct quote_place *p, const char *program)
{
    const char *document = strstr(s->before, "<<");

    if (document && !strcmp(program, "cat") && unquoted_is_piped_to_shell(document))
        check_line(s, "sh", p->before);
    else if (!*p->before && quote_is_listed(SHELLS, program) && !count_operands(p, find_program(p)) &&
             is_unasked_command(s, p))
        blame(s, program);
}

/* Any program may pass an argument to an interpreter. One that has blanks or quotes of its own may be meant for that.
 * These rules are guesses, so they leave "$1" as a way to pass any value. */
static void check_unknown(struct search *s, const struct quote_place *p, const char *program)
{
    char *tail = xmemdup(s->rest, measure_tail(s, p));

    if (*s->value == '-' && !*p->before && strpbrk(s->value, SYNTAX "= ") && names_file(s) && s->site->name &&
        !has_word(p, "--")) {
        blame_for(s, program, FOUND_OPTION);
    } else if (unquoted_closes_quote(p->before, s->value, tail)) {
        blame_for(s, program, FOUND_GUESS);
    } else if (has_operator(s->value) && has_several_words(s, p) && !unquoted_is_file_name(p->before, tail) &&
               (text_of_option(p, COMMAND_OPTIONS) ||
                !unquoted_is_prose(p->before, s->value, tail, s->site->is_local))) {
        check_line(s, program, p->before);
        if (!strcmp(s->program, program))
            s->finding = FOUND_GUESS;
    }
    free(tail);
}

static void add_variable(struct search *s, const char *name, size_t len)
{
    char *copy = xmemdup(name, len);

    if (len && !quote_is_listed(quote_text(&s->variables), copy))
        buf_printf(&s->variables, "%s ", copy);
    free(copy);
}

/* NAME=.. and `for NAME in ..` */
static void note_assignment(struct search *s, const struct quote_place *p)
{
    size_t len = strspn(p->before, IDENTIFIER);

    if (p->before[len] == '=') {
        add_variable(s, p->before, len);
        s->has_text |= strpbrk(p->before, BETWEEN_WORDS) != nullptr;
    } else if (p->count > 2 && !strcmp(*p->words, "for")) {
        add_variable(s, p->words[1], strspn(p->words[1], IDENTIFIER));
    }
}

static void inspect(void *ctx, const struct quote_place *p)
{
    struct search *s = ctx;
    const char    *program;
    bool           is_quoted;

    *s->suspect = '\0';
    *s->site->work += s->command_cost + p->count * p->count;
    if (*s->site->work > WORK_MAX)
        blame_for(s, "sh", FOUND_TOO_LONG);
    if (*s->program)
        return;
    if (!s->nesting && !is_program_text(p->words, p->count, p->before))
        note_assignment(s, p);
    if (!p->count || (s->nesting && !p->depth)) /* the latter is the shell of check_line */
        return;
    program = basename(p->words[find_program(p)]);
    if (p->depth && !p->is_stdin && quote_is_listed(PRINT_NAMES, program) && unquoted_is_piped_to_shell(s->rest))
        check_joined(s, p, find_program(p), "sh");
    if (!p->is_stdin && quote_is_listed(TAKE_TEXT, program))
        return;
    is_quoted = !p->is_stdin && is_program_text(p->words, p->count, p->before);
    check_perl(s, p);
    if (check_runners(s, p, is_quoted) || check_sed(s, p))
        return;
    if (!strcmp(program, "eval")) {
        bool is_asked = find_program(p) + 1 == p->count && is_whole_word(s, p) && !names_file(s); /* as in sh -c {} */

        if (!is_asked && (s->is_expanded || find_program(p))) /* quote.h knows eval only as the first word */
            check_joined(s, p, find_program(p), program);
    } else if (is_quoted) {
        check_interpreter(s, p, program);
    } else if (p->is_stdin) {
        check_stdin(s, p, program);
    } else if (find_among(p, "make gmake") < p->count &&
               (strchr(p->before, '=') || (strchr(s->value, '=') && names_file(s) && *s->value != '-'))) {
        if (strpbrk(s->value, SYNTAX) || names_file(s)) /* CFLAGS='-O2 -g' is one word for make */
            check_line(s, "make", "");
    } else if (!s->is_expanded && !text_of_option(p, TEXT_OPTIONS)) {
        check_unknown(s, p, program);
    }
}

/* ---- expansions ---- */

static void follow_output(struct search *s, size_t at, const char *before, const char *rest);

/* The shell line in word `at` expands something to the value, after the first len bytes of `line`. */
static void follow_expanded(struct search *s, size_t at, const char *line, size_t len, const char *rest)
{
    char *before = xmemdup(line, len);

    s->is_expanded = true;
    s->before = before;
    s->rest = rest;
    follow(s, s->site->words, at, before);
    s->before = "";
    follow_output(s, at, before, rest);
    free(before);
}

/* For a value in $(basename ..) and the like. Only a part of it may be left, so a slash or blank does not count. */
static void follow_output(struct search *s, size_t at, const char *before, const char *rest)
{
    const char *open = unquoted_find_printing_substitution(before), *close = strpbrk(rest, ")`");

    if (open && close && has_operator(s->value) && !*s->program)
        follow_expanded(s, at, before, (size_t)(open - before), close + 1);
}

/* Follows the value to where the shell line in word `at` expands this variable, unless as ${1@Q} or ${1//x/y}. */
static void follow_variable(struct search *s, size_t at, const char *name)
{
    const char *line = s->site->words[at];
    char        quote = 0;

    for (const char *c = line; *c && !*s->program; c++)
        if (*c == '\\' && c[1] && quote != '\'') {
            c++;
        } else if (strchr("'\"", *c) && (!quote || quote == *c)) {
            quote = quote ? '\0' : *c;
        } else if (*c == '$' && quote != '\'') {
            const char *start = c + 1 + (c[1] == '{'), *end = start + strspn(start, IDENTIFIER);
            const char *close = c[1] == '{' ? strchr(start, '}') : nullptr;

            end += end == start && *start;
            if (span_is(*start == '*' ? "@" : start, (size_t)(end - start), name) &&
                (!close || close == end || (strchr("%#:", *end) && has_operator(s->value))))
                follow_expanded(s, at, line, (size_t)(c - line), close ? close + 1 : end);
        }
}

/* For a value that a shell line gets by an expansion, as in: sh -c 'eval "cat $1"' sh {}, or env F={} sh -c .. */
static void follow_expansions(struct search *s)
{
    size_t at = s->site->at;

    for (size_t i = 0; s->site->words[i] && !*s->program; i++) {
        if (!quote_is_shell_line((const char *const *)s->site->words, i))
            continue;
        if (i < at)
            buf_printf(&s->variables, "%zu %s", at - i - 1, at > i + 1 ? "@ " : "");
        else if (i == at)
            follow_output(s, at, s->site->before, s->site->rest);
        for (size_t next = 0; next < s->variables.len;) { /* the list grows, as by f=$1 */
            char *name = xmemdup(s->variables.data + next, strcspn(s->variables.data + next, " "));

            follow_variable(s, i, name);
            next += strlen(name) + 1;
            free(name);
        }
    }
}

/* ---- a placeholder ---- */

static enum err refuse(const struct search *s, struct fault *why)
{
    const char *name = s->site->name, *noun = name ? "value" : "name";
    const char *remedy = "write sh -c '... \"$1\"' sh ";
    char       *cause;
    enum err    e;

    if (s->finding == FOUND_OPTION)
        return fault_set(why, ERR_PARAM,
                         "%s would take the file name '%.60s' for an option, which may run code; write ./{%.60s}, or "
                         "{%.60s" CODE_SUFFIX "} if it is meant as an option",
                         s->program, s->value, name, name);
    if (s->finding == FOUND_TOO_LONG) {
        cause = xprintf("the command is too long to check each use of the %s '%.60s'", noun, s->value);
        remedy = "put it into a script, and write sh FILE ";
    } else if (s->finding == FOUND_SED) {
        cause = xprintf("sed would read a part of the %s '%.60s' as syntax", noun, s->value);
        remedy = "use a program that takes it as text, as in awk -v text=";
    } else if (s->finding == FOUND_GUESS) {
        cause = xprintf("if %s runs that argument, a part of the %s '%.60s' becomes code", s->program, noun, s->value);
    } else {
        cause = xprintf(strpbrk(s->value, SYNTAX) ? "%s may run a part of the %s '%.60s' as code"
                                                  : "%s may split or expand the %s '%.60s'",
                        s->program, noun, s->value);
        if (quote_is_listed(REMOTE_SHELLS " watch parallel bsub", s->program)) /* a second shell reads the line */
            remedy = "write bash -c '... \"${1@Q}\"' bash ";
    }
    if (name)
        e = fault_set(why, ERR_PARAM, "%s; %s{%.60s}, or {%.60s" CODE_SUFFIX "} if it is meant to be inserted as it is",
                      cause, remedy, name, name);
    else
        e = fault_set(why, ERR_BODY, "%s; %s{in}, or rename the file", cause, remedy);
    free(cause);
    return e;
}

enum err unquoted_check(const struct unquoted_site *site, const char *value, struct fault *why)
{
    struct search s = {.site = site, .value = value, .before = site->before, .rest = site->rest};

    if (!value[strspn(value, IDENTIFIER ".+-")])
        return ERR_OK;
    for (size_t i = 0; site->words[i]; i++) /* the search for a shell line compares each word with those before it */
        s.command_cost += strlen(site->words[i]) + i;
    if (*site->before || !site->name) {
        follow(&s, site->words, site->at, site->before);
    } else if (*site->rest && is_program_text(site->words, site->at, "")) {
        follow(&s, site->words, site->at, " "); /* as quote_value does */
    } else {
        inspect(&s, &(struct quote_place){.words = site->words, .count = site->at, .before = ""});
        if (!*s.program)
            memcpy(s.program, s.suspect, sizeof s.program);
    }
    follow_expansions(&s);
    buf_free(&s.variables);
    return *s.program ? refuse(&s, why) : ERR_OK;
}

enum err unquoted_check_input(char *const *words, const char *name, struct fault *why)
{
    enum err e = ERR_OK;
    size_t   work = 0;

    for (size_t at = 0; words[at]; at++)
        for (const char *in = words[at]; !e && (in = strstr(in, "{in}")); in++)
            if (in == words[at] || in[-1] != '$') {
                char                *before = xmemdup(words[at], (size_t)(in - words[at]));
                struct unquoted_site site = {words, at, before, in + strlen("{in}"), nullptr, true, false, &work};

                e = unquoted_check(&site, name, why);
                free(before);
            }
    return e;
}
