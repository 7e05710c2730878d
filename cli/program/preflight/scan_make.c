/* SPDX-License-Identifier: Apache-2.0 */
/* scan_make.c - finds the variables of a makefile, and scans the recipes that may run as shell text. */
#include "cli/program/preflight/scan.h"

#include <stdlib.h>

#include "common/member.h"
#include "common/str.h"

/* signs: those that count, as patterns of names_match. */
static void scan_assignments(struct scan s, const char *text, const char *signs)
{
    char *copy = xstrdup(text), *rest = copy;

    for (const char *line; (line = strsep(&rest, "\n"));) {
        size_t      len = names_length(line);
        const char *sign = line + len + strspn(line + len, " \t:"), *value = sign + strspn(sign, "?= \t");
        char       *word;

        if (!len || !names_match(signs, sign))
            continue;
        word = xmemdup(value, strcspn(value, " \t"));
        scan_assign(s, line, len, strchr(word, '$') ? MENTIONS_UNKNOWN : word);
        scan_paths(s, value, false);
        free(word);
    }
    free(copy);
}

static void scan_recipe(struct scan s, const char *at)
{
    struct buf shell = {0};

    for (at += strspn(at, " \t@+-"); *at; at++) {
        size_t len = starts_with(at, "$(") ? names_length(at + 2) : 0;

        if (len && at[len + 2] == ')') {
            buf_printf(&shell, "${%.*s}", (int)len, at + 2);
            at += len + 2;
        } else if (*at == '$' && at[1] && strchr("$<^", at[1])) {
            buf_printf(&shell, "%s", *++at == '$' ? "$" : MENTIONS_UNKNOWN);
        } else {
            buf_printf(&shell, "%c", *at);
        }
    }
    if (shell.len)
        scan_shell(s, shell.data);
    buf_free(&shell);
}

/* A target with a plain name, such as `lint`, runs only if it is wanted. The first one is the default goal. */
static bool may_run(const char *rule, const struct buf *wanted)
{
    char *target = xmemdup(rule, strcspn(rule, ": "));
    bool  is_wanted = *target != '.' && (!wanted->len || strpbrk(target, "./%$") || strstr(wanted->data, target));

    free(target);
    return is_wanted;
}

static void scan_recipes(struct scan s, const char *text)
{
    char      *copy = xstrdup(text), *rest = copy;
    struct buf wanted = {0};
    bool       runs = false;

    buf_printf(&wanted, "%s", text_of(s.found->assigned, SCAN_MAKE_GOALS));
    for (char *at = copy; (at = strstr(at, "\\\n"));)
        at[0] = at[1] = ' ';
    for (const char *line; (line = strsep(&rest, "\n"));) {
        const char *colon = line + strcspn(line, ":=#"), *recipe = *line == '\t' ? line : NULL;

        if (!recipe && *colon == ':' && colon[1] != '=') {
            runs = may_run(line, &wanted);
            recipe = strchr(colon, ';');
            if (runs)
                buf_printf(&wanted, "%.*s", (int)strcspn(colon, ";#"), colon);
        }
        if (runs && recipe)
            scan_recipe(s, recipe + 1);
    }
    buf_free(&wanted);
    free(copy);
}

/* A plain assignment hides an exported variable in the whole file; one with ?= does not. */
void scan_makefile(struct scan s, const char *text)
{
    scan_assignments(s, text, "=*");
    for (const char *at = text; (at = strpbrk(at, "$#"));) {
        at += *at == '#' ? strcspn(at, "\n") : strspn(at, "$({");
        if (starts_with(at, "shell git "))
            names_add(&s.found->tools, "git");
        scan_read(s, at, names_length(at), false);
    }
    scan_assignments(s, text, "?=*");
    s.found->has_run_program = true; /* another rule may make any file that a recipe reads */
    scan_recipes(s, text);
}
