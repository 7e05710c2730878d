/* SPDX-License-Identifier: Apache-2.0 */
/* inherit.c - chooses the parameters `set`, `locale` and `abi` that the user has not given.
 *
 * Most programs ignore the locale, and many workers have none installed. So a worker must have the client's only if the
 * command is known to depend on it. Otherwise it is sent as `locale`, which a worker may replace. */
#include "cli/program/inherit.h"

#include <langinfo.h>
#include <locale.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/program/zone.h"
#include "common/member.h"
#include "common/str.h"
#include "common/sys/locales.h"

static const struct category {
    const char *name;
    nl_item     item;
    const char *plain; /* the item in a locale that gives the same results as C.UTF-8; NULL: no other does */
    const char *tools; /* that depend on it */
    const char *words; /* in a program that does, separated by commas */
} categories[] = {
    {"LC_COLLATE", CODESET, NULL, "sort comm join", "strcoll,strxfrm,use locale"},
    {"LC_CTYPE", CODESET, "UTF-8", "*", ""},
    {"LC_NUMERIC", RADIXCHAR, ".", "sort seq printf awk mawk numfmt", "printf,setlocale,use locale"},
    {"LC_TIME", MON_1, "January", "date R Rscript", "setlocale,use locale"},
};

/* pair is taken. */
static void add(const struct preflight *p, const char *param, char *pair)
{
    char ***list = &p->program->inherited;
    size_t  count = strings_count(*list);

    *list = xrealloc(*list, (count + 2) * sizeof **list);
    (*list)[count] = xprintf("%s=%s", param, pair);
    (*list)[count + 1] = NULL;
    free(pair);
}

/* ---- zone and locale ---- */

static bool is_exported(const char *name)
{
    const char *value = getenv(name);

    return value && *value;
}

static bool depends_on(const struct preflight *p, const struct category *c, const char *pair)
{
    locale_t locale = newlocale(locales_category(pair), strchr(pair, '=') + 1, NULL);
    bool     is_plain = locale && c->plain && !strcmp(nl_langinfo_l(c->item, locale), c->plain);
    bool r_sorts = !c->plain && preflight_runs(p, "R Rscript") && preflight_has_any(p, "sort,order,factor,table", "");

    if (locale)
        freelocale(locale);
    return !is_plain && !names_has(p->mentions->assigned, c->name) &&
           (preflight_runs(p, c->tools) || preflight_has_any(p, c->words, "") || r_sorts);
}

/* True if the variable decides a category on which the command depends. */
static bool is_needed(const struct preflight *p, const char *name, const char *pair)
{
    if (names_has(p->mentions->assigned, "LC_ALL") || names_has(p->mentions->assigned, name))
        return false;
    for (const struct category *c = categories; c < categories + countof(categories); c++) {
        const char *deciding = is_exported("LC_ALL") ? "LC_ALL" : is_exported(c->name) ? c->name : "LANG";

        if (!strcmp(deciding, name) && depends_on(p, c, pair))
            return true;
    }
    return false;
}

/* An exported LC_ALL would override the category that --set names. */
static bool is_chosen(const struct preflight *p, const char *name)
{
    bool is_all = !strcmp(name, "LC_ALL");

    for (char *const *pair = p->program->variables; is_all && pair && *pair; pair++)
        if (locales_category(*pair))
            return true;
    return preflight_is_set(p, name) || preflight_is_set(p, "LC_ALL");
}

/* A locale that the client lacks, as one that ssh has forwarded, has no effect here either. */
static void inherit_variable(const struct preflight *p, const char *pair)
{
    char       *name = xmemdup(pair, strcspn(pair, "="));
    const char *value = pair + strlen(name) + 1;

    if (*value && !is_chosen(p, name)) {
        if (!locales_has(pair))
            add(p, "set", xprintf("%s=" LOCALE_PLAIN, name));
        else if (locales_is_plain(value) || (!preflight_has_option(p, GO_WITHOUT) && is_needed(p, name, pair)))
            add(p, "set", xstrdup(pair));
        else
            add(p, "locale", xstrdup(pair));
    }
    free(name);
}

static int by_text(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

void inherit_zone_and_locale(const struct preflight *p)
{
    if (!preflight_is_set(p, "TZ")) {
        char *zone = zone_of_client();

        add(p, "set", xprintf("TZ=%s", zone));
        free(zone);
    }
    if (!is_exported("LANG"))
        inherit_variable(p, "LANG=" LOCALE_PLAIN);
    for (char **pair = environ; *pair; pair++)
        if (locales_category(*pair))
            inherit_variable(p, *pair);
    if (p->program->inherited) /* the order of the environment must not make another job */
        qsort(p->program->inherited, strings_count(p->program->inherited), sizeof(char *), by_text);
}

/* ---- Python ---- */

static const char *member_of(const json_t *variants, size_t i, const char *part, const char *name)
{
    return text_of(json_object_get(json_array_get(variants, i), part), name);
}

/* Returns the version of a live worker's Python whose minor version is not that of the first, or NULL. */
static const char *other_version(const json_t *variants)
{
    const char *first = member_of(variants, 0, "versions", "python"), *patch = strrchr(first, '.');

    for (size_t i = 1; patch && i < json_array_size(variants); i++) {
        const char *other = member_of(variants, i, "versions", "python");

        if (*other && strncmp(first, other, (size_t)(patch - first) + 1) != 0)
            return other;
    }
    return NULL;
}

/* An ABI also names the type of machine, and all types may run a script of one version. */
static bool differs_only_in_machine(const json_t *variants)
{
    return !other_version(variants) && json_array_size(variants) > 1 &&
           strcmp(member_of(variants, 0, "platform", "abi"), member_of(variants, 1, "platform", "abi")) != 0;
}

void inherit_python(const struct preflight *p, const json_t *usual)
{
    const json_t *own = json_object_get(p->environment, "variants"), *of_usual = json_object_get(usual, "variants");
    const char   *abi = member_of(own, 0, "platform", "abi"), *extension = strrchr(*p->words, '.');

    if (p->program->packages.path || *p->program->packages.id || preflight_has_param(p, "packages=") ||
        preflight_has_param(p, "abi=") || preflight_has_option(p, GO_WITHOUT) ||
        !(preflight_runs(p, PYTHON_TOOLS) || (extension && !strcmp(extension, ".py"))))
        return;
    if (*abi && !differs_only_in_machine(own)) {
        add(p, "abi", xstrdup(abi));
    } else if (!*abi && other_version(of_usual)) {
        lacks_add(p->lacks, MENDED_BY_OPTIONS,
                  "the workers have Python %s and %s, and only an environment of Python ties the runs to one; add "
                  "--env %s",
                  member_of(of_usual, 0, "versions", "python"), other_version(of_usual), text_of(usual, "name"));
        lacks_add_option(p->lacks, "env", text_of(usual, "name"));
    }
}
