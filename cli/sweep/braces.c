/* SPDX-License-Identifier: Apache-2.0 */
/* braces.c - warns of braces that stay text although they look like a placeholder.
 *
 * They may be code, a pattern or a template of the program's own, so these rules are guesses and never refuse. */
#include <ctype.h>
#include <stdlib.h>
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

/* Tells out_{3} and x{3}.csv from the regular expression a{3}. */
static bool is_in_file_name(const char *word, const struct placeholder *p)
{
    const char *after = p->at + p->len;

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

static bool is_suspect(const struct sweep *s, const char *word, const struct placeholder *p)
{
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
    return is_misspelt(&s->grid, inside);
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

void sweep_warn_of_text(const struct sweep *s, const struct placeholder *p, const char *place)
{
    char        *problem = xprintf("in %s is not replaced", place);
    struct fault why;

    placeholder_refuse(&s->grid, p->at, p->len, problem, &why);
    complain("%s", why.detail);
    free(problem);
}

void sweep_warn_of_braces(const struct sweep *s)
{
    if (has_perl_expression(s))
        complain("GNU parallel's {= ... =} is not replaced; give the changed values as a second list, after :::+");
    for (size_t i = 0; i < s->word_count; i++) {
        const struct word *w = &s->template.words[i];

        if (w->code.at) {
            complain("%.*s may be code where it stands, and is not replaced; for the value, pass it as an argument of "
                     "its own",
                     (int)w->code.len, w->code.at);
            return;
        }
        if (strpbrk(w->text, CODE_CHARACTERS) && !w->is_shell_line)
            continue;
        for (struct placeholder p = {0}; placeholder_next_braces(w->text, &p);)
            if (!is_replaced(w, p.at) && is_suspect(s, w->text, &p)) {
                sweep_warn_of_text(s, &p, "the command");
                return;
            }
    }
}
