/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted.c - refuses a run whose values may run as code. */
#include "common/sys/unquoted.h"

#include <stdlib.h>
#include <string.h>

#include "cli/sweep/sweep.h"
#include "common/str.h"

/* Returns the word's own text from piece `from` up to the placeholder of `last`. Of the values between, it has those
 * that are code or may name a program, and an x for each other. Owned. */
static char *own_text(const struct grid *g, const struct piece *from, const struct piece *last, int64_t number)
{
    struct buf text = {};

    for (const struct piece *p = from; p < last; p++) {
        char *value = placeholder_value(g, &p->after, number);
        bool  is_shown = p->after.is_code || (*value && !value[strspn(value, NAME_CHARACTERS)]);

        buf_printf(&text, "%.*s%s", (int)p->len, p->text, is_shown ? value : "x");
        free(value);
    }
    buf_append(&text, last->text, last->len);
    return buf_detach(&text);
}

static enum err check_piece(const struct template *t, char *const *words, size_t at, const struct piece *p,
                            int64_t number, size_t *work, struct fault *why)
{
    const struct word *w = &t->words[at];
    char              *value = placeholder_value(t->grid, &p->after, number);
    char              *before = own_text(t->grid, w->pieces, p, number);
    char              *rest = own_text(t->grid, p + 1, w->pieces + w->count - 1, number);
    char *name = p->after.at ? xmemdup(p->after.at + 1, p->after.len - 2) : xprintf("%d", p->after.column + 1);
    struct unquoted_site site = {words, at, before, rest, name, p->after.part != PART_WHOLE, true, work};
    enum err             e = unquoted_check(&site, value, why);

    free(value);
    free(before);
    free(rest);
    free(name);
    return e;
}

/* With name={1/}, a value reaches the command through {in}. */
static enum err check_input_name(const struct sweep *s, int64_t number, const struct command_line *line,
                                 struct fault *why)
{
    const char *text = json_string_value(json_object_get(s->varying, "name"));
    char       *name = text ? placeholder_fill_param(&s->grid, text, number) : nullptr;
    enum err    e = name ? unquoted_check_input(line->sent ? line->sent : line->words, name, why) : ERR_OK;

    free(name);
    return e;
}

enum outcome sweep_check_values(struct sweep *s, int64_t number, const struct command_line *line)
{
    const struct template *t = &s->template;
    struct fault           why;
    size_t                 work = 0;

    for (size_t at = 0; at < t->count; at++)
        for (const struct piece *p = t->words[at].pieces; p->after.column != NO_COLUMN; p++)
            if (!p->after.is_code && check_piece(t, line->words, at, p, number, &work, &why))
                return sweep_refuse_run(s, number, &why);
    return check_input_name(s, number, line, &why) ? sweep_refuse_run(s, number, &why) : EXIT_OK;
}
