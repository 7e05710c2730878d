/* SPDX-License-Identifier: Apache-2.0 */
/* braces.c - refuses braces that would stay text although they look like a placeholder.
 *
 * Braces may also be code, a pattern or a template of the program's own. Those that look so pass. */
#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "cli/program/habits.h"
#include "cli/sweep/sweep.h"
#include "common/str.h"

#define DIGITS "0123456789"
#define CODE_CHARACTERS "()[]$\"';\\|*^"

/* True if the len bytes are the name, apart from case and one wrong, missing, extra or swapped letter. */
static bool is_almost(const char *text, size_t len, const char *name)
{
    size_t name_len = strlen(name);
    bool   is_long = name_len > 2 && len > 1;

    for (; len && name_len && !strncasecmp(text, name, 1); len--, name_len--) {
        text++;
        name++;
    }
    for (; len && name_len && !strncasecmp(text + len - 1, name + name_len - 1, 1); len--)
        name_len--;
    if (len == 2 && name_len == 2)
        return is_long && text[0] == name[1] && text[1] == name[0];
    return is_long ? len < 2 && name_len < 2 : !len && !name_len;
}

static bool is_misspelt(const struct grid *g, const char *inside)
{
    size_t len = strcspn(inside, ":./%#}");
    bool   is_near = is_almost(inside, len, "index");

    for (size_t i = 0; i < g->column_count && len; i++)
        is_near |= is_almost(inside, len, g->columns[i].name);
    return is_near;
}

/* Tells out_{3} and x{3}.csv from the regular expressions a{3} and [0-9]{3}.csv. */
static bool is_in_file_name(const char *word, const struct placeholder *p)
{
    const char *after = p->at + p->len;

    if (p->at > word && strchr("])", p->at[-1]))
        return false;
    return p->at == word || strchr("_/=>\"'", p->at[-1]) || (p->at[-1] == ' ' && strchr(" ;", *after)) ||
           (p->at[-1] == '-' && p->at > word + 1 && isalpha((unsigned char)p->at[-2])) ||
           (*after == '.' && isalpha((unsigned char)after[1]));
}

/* {} as an empty object. */
static bool is_literal(const char *word, const char *braces)
{
    const char *before = braces;

    while (before > word && before[-1] == ' ')
        before--;
    return before > word && strchr(before < braces ? ":=,)" : ":([", before[-1]);
}

/* An unquoted {name} as a word of a shell line, or as the value of an option there. */
static bool is_shell_argument(const char *line, const struct placeholder *p)
{
    return p->at > line && strchr(" =", p->at[-1]) && strchr(" ;|&)\n", p->at[p->len]) &&
           strspn(p->at + 1, NAME_CHARACTERS) == p->len - 2 && !placeholder_is_in_string(line, p->at) &&
           !strstr(line, "<<");
}

static bool is_suspect(const struct sweep *s, const struct word *w, const struct placeholder *p)
{
    const char *word = w->text;
    const char *inside = p->at + 1, *number = inside + (*inside == '-'), *rest = number + strspn(number, DIGITS);

    if (placeholder_is_perl_operand(word, p->at) || strstr(p->at, ".format("))
        return false;
    if (p->len == 2)
        return !habits_has_own_braces(s->cli->line.program) && !is_literal(word, p->at);
    if (placeholder_is_for_worker(p->at, p->len) || strcspn(inside, " ,\"$") < p->len - 2)
        return false;
    if (*rest == '}')
        return rest > number && (number > inside || is_in_file_name(word, p));
    /* A format, or one of GNU parallel's: {3/.}, {..}, {+/}, {%.txt}. Not the shell's {1..9}. */
    if (rest[strspn(rest, "./+#%")] == '}' || strchr(rest > number ? ":%#" : "%#", *rest))
        return true;
    return is_misspelt(&s->grid, inside) ||
           (w->is_shell_line && is_shell_argument(word, p) && !habits_has_own_braces(s->cli->line.program));
}

static bool is_replaced(const struct word *w, const char *braces)
{
    for (size_t i = 0; i < w->count; i++)
        if (w->pieces[i].after.at == braces)
            return true;
    return false;
}

/* The shell may have split {= s/a/b/ =} into words. */
static bool has_perl_expression(const struct sweep *s)
{
    bool is_open = false;

    for (size_t i = 0; i < s->word_count; i++) {
        const char *start = is_open ? s->template.words[i].text : strstr(s->template.words[i].text, "{=");

        if (start && strstr(is_open ? start : start + 2, "=}"))
            return true;
        is_open = start;
    }
    return false;
}

enum outcome sweep_check_braces(const struct sweep *s)
{
    struct fault why;

    if (has_perl_expression(s))
        return give_up(EXIT_USAGE,
                       "GNU parallel's {= ... =} is not replaced; give the changed values as a second list, "
                       "after :::+. To keep the braces, write {= ... =" LITERAL_SUFFIX "} in one argument");
    for (const struct word *w = s->template.words; w < s->template.words + s->word_count; w++) {
        if (strpbrk(w->text, CODE_CHARACTERS) && !w->is_shell_line)
            continue;
        for (struct placeholder p = {}; placeholder_next_braces(w->text, &p);)
            if (!is_replaced(w, p.at) && is_suspect(s, w, &p) &&
                placeholder_refuse_braces(&s->grid, &p, "in the command stands for nothing", &why))
                return give_up(EXIT_USAGE, "%s", why.detail);
    }
    return EXIT_OK;
}
