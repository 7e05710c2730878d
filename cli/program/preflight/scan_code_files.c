/* SPDX-License-Identifier: Apache-2.0 */
/* scan_code_files.c - tells by the names of the calls around it whether code reads or writes a file that it names. */
#include "cli/program/preflight/scan.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/str.h"

/* Parts of the names of functions; PRINTERS has whole names. */
#define TESTERS "exist isfile is_file isdir is_dir"
#define READERS "open read load source glob fromtxt listdir scandir iterdir walk files"
#define PRINTERS "print message cat log info debug warn* stop exit die"
#define WRITERS "write save dump to_ download remove unlink rmtree rename mkdir makedirs create"

#define PATH_MAKERS "Path join path joinpath str abspath expanduser"
#define PROGRAM_STARTERS "subprocess. system( system2( popen( execSync("
#define WRITE_MODES "\"w* 'w* \"a\"* 'a'* \"ab* 'ab* \"x\"* 'x'*"
#define CALL_MAX 200 /* bytes between a parenthesis and an argument */
#define USES_MAX 50  /* of one name */

/* A literal or a variable in the code. */
struct place {
    const char *code, *start, *end;
};

static bool is_name_character(char c) { return isalnum((unsigned char)c) || c == '_'; }

/* Returns the parenthesis that encloses the place, or NULL. */
static const char *find_call(struct place p)
{
    int closed = 0;

    for (const char *at = p.start; at-- > p.code && p.start - at < CALL_MAX;)
        if ((closed += (*at == ')') - (*at == '(')) < 0)
            return at;
    return NULL;
}

/* rest: the further arguments. */
static enum file_use use_by(const char *function, const char *rest)
{
    rest += strspn(rest, "(, ");
    rest += starts_with(rest, "mode=") ? strlen("mode=") : 0;
    if (names_occur(WRITERS, function) || names_match(WRITE_MODES, rest))
        return USE_WRITES;
    if (names_occur(TESTERS, function))
        return USE_TESTS;
    if (names_match(PRINTERS, function))
        return USE_PRINTS;
    return names_occur(READERS, function) ? USE_READS : USE_NAMES;
}

/* As in path.exists(). */
static enum file_use use_by_method(const char *after)
{
    char         *method = *after == '.' ? xmemdup(after + 1, names_length(after + 1)) : NULL;
    enum file_use use = method ? use_by(method, after + 1 + strlen(method)) : USE_NAMES;

    free(method);
    return use;
}

/* Looks outwards from the place, through calls that only make a path of it. */
static enum file_use use_at(struct place p)
{
    enum file_use use = use_by_method(p.end);
    bool          makes_path = true;

    for (const char *open; !use && makes_path && (open = find_call(p));) {
        bool  has_perls_mode = memchr(open, '>', (size_t)(p.start - open));
        char *function;

        for (p.start = open; p.start > p.code && is_name_character(p.start[-1]);)
            p.start--;
        function = xmemdup(p.start, (size_t)(open - p.start));
        makes_path = !*function || names_match(PATH_MAKERS, function);
        p.end += makes_path && *p.end == ')';
        use = makes_path ? use_by_method(p.end) : has_perls_mode ? USE_WRITES : use_by(function, p.end);
        free(function);
    }
    return use;
}

/* Returns (owned) the attribute for add_argument("--NAME", default=PLACE), or NULL. */
static char *option_of(struct place p)
{
    const char *open = find_call(p);
    const char *name = open ? memmem(open, (size_t)(p.start - open), "--", strlen("--")) : NULL;
    char       *attribute;

    if (!name || p.start - open <= (ptrdiff_t)strlen("default=") ||
        !starts_with(p.start - strlen("default="), "default="))
        return NULL;
    attribute = xmemdup(name + strlen("--"), strcspn(name + strlen("--"), "\"'"));
    for (char *dash = attribute; (dash = strchr(dash, '-'));)
        *dash = '_';
    return attribute;
}

char *scan_variable_at(const char *code, const char *place)
{
    const char *line = place, *after;

    while (line > code && !strchr("\n;", line[-1]))
        line--;
    line += strspn(line, " \t");
    line += starts_with(line, "for ") ? strlen("for ") : 0;
    after = line + names_length(line);
    return xmemdup(line, names_match("=* <-* in*", after + strspn(after, " ")) ? (size_t)(after - line) : 0);
}

/* Moves to the next occurrence that is not part of a longer name. */
static bool find_next(struct place *p, const char *name)
{
    while (*name && (p->start = strstr(p->end, name))) {
        p->end = p->start + strlen(name);
        if (!is_name_character(p->start[-1]) && !is_name_character(*p->end))
            return true;
    }
    return false;
}

static void note_use(struct scan s, const char *path, struct place p)
{
    char         *before = xmemdup(p.code, (size_t)(p.start - p.code));
    enum file_use use = use_at(p);

    scan_file_use(s, path, use == USE_READS && names_occur(PROGRAM_STARTERS, before) ? USE_NAMES : use);
    free(before);
}

/* As in folder / "a" and join(folder, "a"). */
static bool is_joined(struct place p)
{
    const char *open = find_call(p), *before = p.start - 1;

    before -= *before == ' ';
    if (*before == ',' && open && open - p.code > (ptrdiff_t)strlen("join"))
        return names_match("join(* path(*", open - strlen("join"));
    return *before == '/';
}

/* A method such as folder.glob("*") searches a folder that is not known. */
static bool is_globbed_here(struct place literal)
{
    static const char *const owners[] = {"glob.", "Sys.", "Path().", "Path(\".\").", "Path('.').", "cwd().", NULL};
    const char              *call = literal.start - strlen("glob(");

    if (literal.start - literal.code <= (ptrdiff_t)strlen("glob(") || !starts_with(call, "glob("))
        return false;
    for (const char *const *owner = owners; *owner; owner++)
        if (call - literal.code > (ptrdiff_t)strlen(*owner) && starts_with(call - strlen(*owner), *owner))
            return true;
    return !strchr(".r", call[-1]);
}

static void scan_literal(struct scan s, const char *text, struct place literal)
{
    char *path = xprintf("%s%s", is_joined(literal) ? MENTIONS_UNKNOWN "/" : "", text);
    char *variable = use_at(literal) ? xstrdup("") : option_of(literal);

    if (!variable)
        variable = scan_variable_at(literal.code, literal.start);
    note_use(s, path, literal);
    for (int uses = 0; uses < USES_MAX && find_next(&literal, variable); uses++)
        note_use(s, path, literal);
    free(variable);
    free(path);
}

bool scan_may_make_files(const char *code)
{
    return names_occur(WRITERS " " PROGRAM_STARTERS " 'w \"w 'a' \"a\" file= sink( pdf( png( >\" '>", code) ||
           strstr(code, "> \"");
}

/* A plain word, such as a mode, counts only as the first argument. */
void scan_files_of_code(struct scan s, const char *code, const char *text)
{
    char        *beside = xprintf(MENTIONS_UNKNOWN "/%s", text);
    bool         is_local = scan_is_local_file(s, text) || scan_is_local_file(s, beside);
    struct place p = {code, code, code + 1};

    for (int uses = 0; is_local && uses < USES_MAX && find_next(&p, text); uses++) {
        struct place literal = {code, p.start - 1, p.end + 1};
        bool         is_whole = strchr("\"'", p.start[-1]) && *p.end == p.start[-1];

        if (is_whole && (strchr(text, '*') ? is_globbed_here(literal) : strpbrk(text, "./") || p.start[-2] == '('))
            scan_literal(s, text, literal);
    }
    free(beside);
}
