/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted_text.c - see the header. */
#include "common/sys/unquoted_text.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/str.h"
#include "common/sys/quote_impl.h"

#define SHELL_WORDS                                                                                                    \
    ". : ! alias builtin case cd command compgen coproc declare enable eval exec exit export for function "            \
    "hash if jobs kill let local mapfile pushd read readarray readonly select set source time trap typeset ulimit "    \
    "umask unset until wait while"

/* parts: NULL after the last. A call without arguments, such as platform.system(), does not count. */
static bool has_any(const char *text, const char *const *parts)
{
    for (; *parts; parts++)
        for (const char *c = text; (c = strstr(c, *parts)); c++)
            if (strncmp(c + strlen(*parts) - 1, "()", 2) != 0)
                return true;
    return false;
}

/* The part of a sed command in which a script ends. */
struct sed_part {
    char delimiter; /* it would end the part; 0 between parts */
    bool is_pattern, is_replacement;
};

static struct sed_part open_part(const char *script)
{
    char delimiter = 0, command = 0;
    int  parts = 0;

    for (const char *c = script; *c; c++)
        if (parts && *c == '\\' && c[1]) {
            c++;
        } else if (parts) {
            parts -= *c == delimiter;
            c += parts || delimiter == '\n' ? 0 : strspn(c + 1, "gpiImM0123456789"); /* the flag i is no command */
        } else if (strchr("sy\\", *c) && c[1]) {
            parts = *c == '\\' ? 1 : 2;
            command = *c;
            delimiter = *++c;
        } else if (strchr("/aicrRwW#", *c)) {
            parts = 1;
            command = *c;
            delimiter = *c == '/' ? '/' : '\n';
        }
    return (struct sed_part){parts ? delimiter : '\0', command == 's' ? parts == 2 : command == '/' || command == '\\',
                             command == 's' && parts == 1};
}

bool unquoted_breaks_sed(const char *before, const char *value, bool is_extended)
{
    struct sed_part part = open_part(before);

    if (!part.delimiter)
        return value[strspn(value, "0123456789,$~+gpI")];
    return strpbrk(value, (char[]){part.delimiter, '\n', '\\', part.is_replacement ? '&' : '\0', '\0'}) ||
           (part.is_pattern && strpbrk(value, is_extended ? "*[^$(){|?" : "*[^$"));
}

bool unquoted_breaks_substitution(const char *before, const char *value)
{
    for (const char *s = before; (s = strchr(s, 's')); s++)
        if ((s == before || strchr(" \n;{(~", s[-1])) && s[1] && strchr("/|#!", s[1]) && strchr(value, s[1]) &&
            open_part(s).delimiter == s[1])
            return true;
    return false;
}

bool unquoted_closes_quote(const char *before, const char *value, const char *rest)
{
    for (const char *quote = "'\""; *quote; quote++)
        if (strchr(before, *quote) && strchr(value, *quote) && strchr(rest, *quote))
            return true;
    return false;
}

bool unquoted_is_file_name(const char *before, const char *rest)
{
    return !*before && !strpbrk(rest, "<>|;&$`") && !strstr(rest, " -") &&
           !fnmatch("*.+([[:alnum:]])", rest, FNM_EXTMATCH);
}

static bool is_executable(const char *path)
{
    struct stat s;

    return !stat(path, &s) && S_ISREG(s.st_mode) && s.st_mode & S_IXUSR;
}

static bool is_installed(const char *name)
{
    bool is_found = strchr(name, '/') && is_executable(name);

    for (const char *folder = getenv("PATH"); folder && *folder && !is_found; folder += *folder == ':') {
        size_t len = strcspn(folder, ":");
        char  *path = xprintf("%.*s/%s", (int)len, folder, name);

        is_found = is_executable(path);
        folder += len;
        free(path);
    }
    return is_found;
}

static bool starts_with_program(const char *text, bool is_local)
{
    const char *start = text + strspn(text, " \t");
    char       *word = xmemdup(start, strcspn(start, " \t&"));
    bool        is_name = isupper((unsigned char)*word) && !strchr(word, '/') && !quote_is_listed("R Rscript", word);
    bool        is_program = !*word || strpbrk(word, "=\\\"'(*?[{~") || quote_is_listed(SHELL_WORDS, word) ||
                      (is_local ? is_installed(word) : !is_name);

    free(word);
    return is_program;
}

bool unquoted_is_prose(const char *before, const char *value, const char *rest, bool is_local)
{
    char *own = xprintf("%s%s", before, rest), *text = xprintf("%s%s%s", before, value, rest);
    bool  is_prose = !strpbrk(own, OPERATORS "$") && fnmatch("* -[-a-z]*", own, 0) && !strpbrk(value, "`;|<>\n$\"\\") &&
                    strchr(value, '\'') == strrchr(value, '\'') && !starts_with_program(text, is_local);

    for (const char *c = text; is_prose && (c = strchr(c, '&'));)
        is_prose = !starts_with_program(++c, is_local);
    free(own);
    free(text);
    return is_prose;
}

bool unquoted_runs_in_arithmetic(const char *before, const char *value, const char *rest)
{
    static const char *const substitutions[] = {"$(", "`", nullptr};
    static const char *const arithmetic[] = {"((", "[[", "$[", "${", "]=", "let ", " -i ", " -v ", nullptr};
    const char              *subscript = strchr(value, '['), *open = strstr(before, "((");

    if (open && !strstr(open, "))") && has_any(value, substitutions))
        return true;
    return subscript && has_any(subscript, substitutions) && (has_any(before, arithmetic) || has_any(rest, arithmetic));
}

bool unquoted_evaluates_text(const char *code, bool has_pipes)
{
    static const char *const calls[] = {"shell=True", "system(", "system2(",  "system \"", "system '", "popen(",
                                        "getoutput(", "exec(",   "execSync(", "eval(\"",   "eval('",   "eval(f",
                                        "eval \"",    "qx\"",    "qx'",       nullptr};
    static const char *const pipes[] = {"| getline", "|getline", "| \"", " |\"", "\"| ", "-|", "|-", nullptr};

    return has_any(code, calls) || (has_pipes && has_any(code, pipes));
}

const char *unquoted_find_printing_substitution(const char *before)
{
    const char *open = nullptr, *start;
    char       *program;
    bool        prints;

    for (const char *c = before; *c; c++)
        if (*c == ')' || (*c == '`' && open && *open == '`'))
            open = nullptr;
        else if (*c == '`' || (*c == '$' && c[1] == '('))
            open = c;
    if (!open || strstr(open, "%q"))
        return nullptr;
    start = open + strspn(open, "$(` ");
    program = xmemdup(start, strcspn(start, " "));
    prints = quote_is_listed(PRINT_NAMES, program);
    free(program);
    return prints ? open : nullptr;
}

/* command: one of a pipeline, which is cut into words here. */
static bool runs_input(char *command)
{
    bool        has_marker = strstr(command, " -I") || strstr(command, " -i");
    bool        fills_shell = has_marker && strstr(command, "sh -c ") && !strstr(command, "\"$1");
    bool        fills_text = fills_shell || strstr(command, " ssh ");
    bool        has_s = strstr(command, "sh -s ");
    char       *next;
    const char *first = strtok_r(command, " \t", &next), *last = first;
    int         operands = 0;

    if (!first)
        return false;
    for (const char *word; (word = strtok_r(nullptr, " \t", &next)) && !strpbrk(word, "<>");)
        if (*word != '-' && word[strspn(word, "0123456789")]) {
            last = word;
            operands++;
        }
    first = basename(first);
    return quote_is_listed(SUBMITTERS, first) || (fills_text && !strcmp(first, "xargs")) ||
           (quote_is_listed(REMOTE_SHELLS, first) && operands == 1) || (has_s && quote_is_listed(SHELLS, first)) ||
           (quote_is_listed(SHELLS " parallel", basename(last)) && !quote_is_listed(TAKE_TEXT, first));
}

static bool is_pipeline_run(const char *rest)
{
    bool is_run = false;

    for (rest += strcspn(rest, "|;\n"); !is_run && *rest == '|' && rest[1] != '|';) {
        size_t len = strcspn(++rest, "|;&)\n");
        char  *command = xmemdup(rest, len);

        is_run = runs_input(command);
        rest += len;
        free(command);
    }
    return is_run;
}

bool unquoted_is_piped_to_shell(const char *rest)
{
    const char *group = strstr(rest, "; } |"), *loop = strstr(rest, "done |");

    return is_pipeline_run(rest) || (group && is_pipeline_run(group + 1)) || (loop && is_pipeline_run(loop));
}
