/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted_text.c - see the header. */
#include "common/sys/unquoted_text.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/quote_impl.h"

/* parts: NULL after the last. */
static bool has_any(const char *text, const char *const *parts)
{
    while (*parts && !strstr(text, *parts))
        parts++;
    return *parts;
}

/* Returns the character that would end the part of a sed command in which the script ends; 0 between such parts. */
static char open_delimiter(const char *script)
{
    char delimiter = 0;
    int  parts = 0;

    for (const char *c = script; *c; c++)
        if (parts && *c == '\\' && c[1]) {
            c++;
        } else if (parts) {
            parts -= *c == delimiter;
            c += parts || delimiter == '\n' ? 0 : strspn(c + 1, "gpiImM0123456789"); /* the flag i is no command */
        } else if (strchr("sy\\", *c) && c[1]) {
            parts = *c == '\\' ? 1 : 2;
            delimiter = *++c;
        } else if (strchr("/aicrRwW#", *c)) {
            parts = 1;
            delimiter = *c == '/' ? '/' : '\n';
        }
    return parts ? delimiter : '\0';
}

static bool ends_part(const char *value, char delimiter)
{
    for (const char *c = value; *c; c++)
        if (*c == delimiter || *c == '\n' || (*c == '\\' && !*++c))
            return true;
    return false;
}

bool unquoted_breaks_sed(const char *before, const char *value)
{
    char delimiter = open_delimiter(before);

    return delimiter ? ends_part(value, delimiter) : value[strspn(value, "0123456789,$~+gpI")] != '\0';
}

bool unquoted_breaks_substitution(const char *before, const char *value)
{
    for (const char *s = before; (s = strchr(s, 's')); s++)
        if ((s == before || strchr(" \n;{(~", s[-1])) && s[1] && strchr("/|#!", s[1]) && open_delimiter(s) == s[1] &&
            strchr(value, s[1]))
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
