/* SPDX-License-Identifier: Apache-2.0 */
/* scan_code.c - searches programs that are not shell text. One set of rules serves Python, R, Perl and the like: paths
 * and commands are string literals, and variables follow a few well-known words. */
#include "cli/program/preflight/scan.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/str.h"

#define SPACE " \t\n"

static const char *const variable_readers[] = {"environ[", "environ.get(", "environ.setdefault(", "getenv(",
                                               "ENV[",     "ENV{",         "ENV.fetch(",          "get(ENV,",
                                               "ENVIRON[", "process.env.", "process.env[",        NULL};
static const char *const command_runners[] = {"system(", "system2(",      "system",     "popen(",    "Popen(",
                                              "run(",    "check_output(", "getoutput(", "execSync(", "call(",
                                              "pipe(",   "expandvars(",   NULL};
static const char *const home_joiners[] = {"home() /", "home()/", "(\"~\"),", "('~'),", NULL};
static const char *const text_joiners[] = {"+",    ".",  "split(", "strip(", "swith(", "replace(",
                                           "sub(", "==", "print(", "help=",  NULL};

/* True if the code so far ends with one of the texts, apart from a string's prefix and the start of a list. */
static bool follows(const struct buf *code, const char *const *texts)
{
    size_t len = code->len;

    while (len && strchr(SPACE "[frb", code->data[len - 1]))
        len--;
    for (; *texts; texts++)
        if (len >= strlen(*texts) && starts_with(code->data + len - strlen(*texts), *texts))
            return true;
    return false;
}

/* As in base + "/data" and paste0(base, "/data"). */
static bool is_part_of_text(const struct buf *code)
{
    const char *call = memrchr(code->data, '(', code->len);
    size_t      len = strlen("paste0");

    return follows(code, text_joiners) ||
           (call && call >= code->data + len && starts_with(call - len, "paste0") && strchr(call, ','));
}

/* code, after: the text on either side of the literal. */
static void scan_string(struct scan s, const struct buf *code, const char *text, const char *after)
{
    char *path = xprintf("%s%s", follows(code, home_joiners) ? "~/" : "", text);

    after += strspn(after, ", ");
    if (follows(code, command_runners))
        scan_shell(s, text);
    else if (starts_with(after, "in os.environ") || starts_with(after, "not in os.environ"))
        scan_read(s, text, names_length(text), true);
    else if (strchr(path, '/') && !is_part_of_text(code))
        scan_paths(s, path, names_match("\"w* 'w*", after));
    free(path);
}

/* Returns the closing quote, or the end of the line. */
static const char *end_of_string(const char *open)
{
    const char *at = open + 1;

    while (*at && *at != *open && *at != '\n')
        at += *at == '\\' && at[1] ? 2 : 1;
    return at;
}

/* Returns the end of a comment or docstring that starts at `at`, or else `at`. */
static const char *skip_comment(const char *at, char before)
{
    const char *close = starts_with(at, "\"\"\"") ? "\"\"\"" : starts_with(at, "'''") ? "'''" : NULL;
    const char *end = close ? strstr(at + strlen(close), close) : NULL;

    if (end)
        return end + strlen(close);
    if ((*at == '#' && before != '$') || (starts_with(at, "//") && before == '\n'))
        return at + strcspn(at, "\n");
    return at;
}

/* Scans the string literals and collects them. Returns (owned) the text without comments. */
static char *scan_strings(struct scan s, const char *at, json_t **strings)
{
    struct buf code = {0};

    buf_printf(&code, "\n");
    for (char before = '\n'; *(at = skip_comment(at, before));) {
        const char *end = strchr("\"'", *at) ? end_of_string(at) : at;

        if (end > at && *end == *at) {
            char *text = xmemdup(at + 1, (size_t)(end - at) - 1);

            scan_string(s, &code, text, end + 1);
            names_add(strings, text);
            free(text);
        } else {
            end = at;
        }
        buf_printf(&code, "%.*s", (int)(end + 1 - at), at);
        if (!isblank((unsigned char)*at))
            before = *at;
        at = end + 1;
    }
    return buf_detach(&code);
}

/* at: after one of variable_readers, in code. Returns false if the name is computed. */
static bool scan_variable(struct scan s, const char *code, const char *reader, const char *at)
{
    const char *start = (const char *)memrchr(code, '\n', (size_t)(at - code)) + 1;
    const char *name = at + strspn(at, SPACE "\"'");
    size_t      len = names_length(name);
    const char *after = name + len + strspn(name + len, "\"']} ");

    if (!len || !strchr("\"'{.", name[-1]))
        return false;
    if (*after == '=' && !strchr("=~", after[1]))
        scan_assign(s, name, len, MENTIONS_UNKNOWN);
    else
        scan_read(s, name, len, *after == ',' || strstr(reader, ".get") || names_match("||* //*", after));
    if (memmem(start, strcspn(start, "\n"), "argv", strlen("argv")))
        names_add_span(&s.found->from_argument, name, len);
    return true;
}

/* Returns true if a name is computed. */
static bool scan_variables(struct scan s, const char *code, const char *const *readers)
{
    bool computes_names = false;

    for (const char *at = code; *at; at++)
        for (const char *const *reader = readers; *reader; reader++)
            if (*at == **reader && starts_with(at, *reader))
                computes_names |= !scan_variable(s, code, *reader, at + strlen(*reader));
    return computes_names;
}

/* As in env = os.environ, env = dict(os.environ) and from os import environ as env. */
static void scan_aliases(struct scan s, const char *code)
{
    json_t *aliases = NULL;

    for (const char *at = code; (at = strstr(at, "environ")); at++) {
        const char *after = at + strlen("environ");
        char       *alias;

        if (starts_with(after, " as "))
            alias = xmemdup(after + strlen(" as "), names_length(after + strlen(" as ")));
        else if (strchr("\n;)", *after) || starts_with(after, ".copy()"))
            alias = scan_variable_at(code, at);
        else
            continue;
        if (*alias)
            names_add(&aliases, alias);
        free(alias);
    }
    NAMES_EACH (alias, aliases) {
        char *readers[] = {xprintf("%s[", alias), xprintf("%s.get(", alias), NULL};

        (void)scan_variables(s, code, (const char *const *)readers);
        free(readers[0]);
        free(readers[1]);
    }
    json_decref(aliases);
}

/* Python finds the modules beside its script. */
static void scan_import(struct scan s, const char *module)
{
    const char *script = s.script ? s.script : "";
    size_t      folder = (size_t)(basename(script) - script);

    s.knows_its_folder = s.is_imported = true;
    for (const char *const *ending = (const char *const[]){".py", "/__init__.py", NULL}; *ending; ending++) {
        char *name = xprintf(MENTIONS_UNKNOWN "/%.*s%s", (int)names_length(module), module, *ending);
        char *path = xprintf("%.*s%s", (int)folder, script, name + 2);

        if (names_length(module) && !names_has(s.found->scripts, path) && scan_file(s, path, scan_code))
            scan_file_use(s, name, USE_TESTS);
        free(name);
        free(path);
    }
}

static void scan_imports(struct scan s, const char *code)
{
    for (const char *at = code; (at = strpbrk(at, "\n;"));) {
        at += strspn(at, SPACE ";");
        if (starts_with(at, "from "))
            scan_import(s, at + strlen("from "));
        else if (starts_with(at, "import "))
            for (at += strlen("import"); *at == ' ' || *at == ','; at += strcspn(at, ",\n;"))
                scan_import(s, at += strspn(at, ", "));
    }
}

void scan_code(struct scan s, const char *text)
{
    json_t *strings = NULL;
    bool    computes_names, had_run_program = s.found->has_run_program;
    char   *own = xstrdup(text), *as_script = s.is_imported ? strstr(own, "\nif __name__") : NULL, *code;

    if (as_script)
        *as_script = '\0';
    s.is_in_script = true;
    code = scan_strings(s, own, &strings);
    s.found->has_run_program = had_run_program; /* each file is judged by its own place in the code */
    NAMES_EACH (string, strings)
        scan_files_of_code(s, code, string);
    scan_imports(s, code);
    s.found->has_run_program |= scan_may_make_files(code);
    computes_names = scan_variables(s, code, variable_readers);
    scan_aliases(s, code);
    NAMES_EACH (string, strings) /* as in setting("STEPS"), where that function calls getenv */
        if (computes_names && !string[names_length(string)])
            scan_read(s, string, strlen(string), true);
    json_decref(strings);
    free(code);
    free(own);
}
