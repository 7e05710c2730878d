/* SPDX-License-Identifier: Apache-2.0 */
/* package_python.c - reads requires-python and .python-version.
 *
 * The builder decides whether a Python fits. This file only avoids builds that must fail, so whatever it cannot read
 * counts as fitting. */
#include "cli/program/package_python.h"

#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/client/environments.h"
#include "common/str.h"
#include "common/textfile.h"

#define PARTS 3 /* of a version */
#define PIN_FILE ".python-version"
#define PIN_MAX 4096 /* bytes */
#define PIN "^[ \t]*([a-z]*[-@]?|==)(3\\.[0-9]+)"
#define REQUIRES "^(# |#pyproject \\. )? *requires-python *= *[\"']([^\"']*)"

/* Operators of PEP 440, and whether each accepts a lower, an equal and a higher version. */
static const struct {
    const char *sign;
    bool        accepts[3];
} operators[] = {{"==", {false, true, false}}, {"!=", {true, false, true}}, {"<=", {true, true, false}},
                 {">=", {false, true, true}},  {"~=", {false, true, true}}, {"<", {true, false, false}},
                 {">", {false, false, true}}};

/* Returns (owned) the second group of the first line that matches, or NULL. */
static char *find(const char *pattern, const char *text)
{
    regex_t    compiled;
    regmatch_t groups[3];
    char      *found = NULL;

    if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NEWLINE))
        return NULL;
    if (!regexec(&compiled, text, 3, groups, 0))
        found = xprintf("%.*s", (int)(groups[2].rm_eo - groups[2].rm_so), text + groups[2].rm_so);
    regfree(&compiled);
    return found;
}

/* Returns the next number of a version, or 0 at its end. */
static long next_part(const char **version)
{
    char *end;
    long  part;

    if (!isdigit((unsigned char)**version))
        return 0;
    part = strtol(*version, &end, 10);
    *version = end + (*end == '.');
    return part;
}

/* Compares the first numbers of two versions. Returns -1, 0 or 1. */
static int compare(const char *one, const char *other, int parts)
{
    while (parts--) {
        long a = next_part(&one), b = next_part(&other);

        if (a != b)
            return a < b ? -1 : 1;
    }
    return 0;
}

static bool fits_clause(const char *version, const char *clause)
{
    const char *sign = clause + strspn(clause, " "), *bound = sign + strspn(sign, "=!<>~ ");
    int         dots = 0;

    if (bound[strspn(bound, "0123456789.* ")] || version[strspn(version, "0123456789.")])
        return true;
    for (const char *c = bound; *c; c++)
        dots += *c == '.';
    if (*sign == '~' && compare(version, bound, dots))
        return false;
    for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
        if (starts_with(sign, operators[i].sign))
            return operators[i].accepts[1 + compare(version, bound, strchr(bound, '*') ? dots : PARTS)];
    return true;
}

static bool fits(const char *version, const char *specifiers)
{
    char *copy = xstrdup(specifiers), *rest = copy;
    bool  is_fitting = true;

    while (rest && is_fitting)
        is_fitting = fits_clause(version, strsep(&rest, ","));
    free(copy);
    return is_fitting;
}

static bool has_version(const json_t *environments, const char *version)
{
    for (size_t i = 0; i < json_array_size(environments); i++)
        if (!strcmp(package_python_version(json_array_get(environments, i)), version))
            return true;
    return false;
}

void package_python_choose_variants(const json_t *fleet, const char *list)
{
    const json_t *environments = json_object_get(fleet, "environments");
    char         *specifiers = find(REQUIRES, list);

    for (size_t i = 0; i < json_array_size(environments); i++) {
        json_t *each = json_array_get(environments, i), *variants = json_object_get(each, "variants");

        for (size_t j = 0; j < json_array_size(variants); j++) {
            json_t *variant = json_array_get(variants, j);

            if (json_is_true(json_object_get(variant, "has_builder")) &&
                (!specifiers || fits(package_python_version(variant), specifiers))) {
                json_object_update(each, variant);
                break;
            }
        }
    }
    free(specifiers);
}

const char *package_python_abi(const json_t *fleet, const char *name)
{
    const json_t *environments = json_object_get(fleet, "environments");

    for (size_t i = 0; name && i < json_array_size(environments); i++) {
        const json_t *each = json_array_get(environments, i);

        if (!strcmp(text_of(each, "name"), name) && json_object_get(each, "has_builder"))
            return text_of(json_object_get(each, "platform"), "abi");
    }
    return "";
}

json_t *package_python_candidates(const json_t *fleet, const char *list)
{
    const json_t *environments = json_object_get(fleet, "environments");
    json_t       *candidates = json_array(), *first = NULL;
    char         *specifiers = find(REQUIRES, list);

    for (size_t i = 0; i < json_array_size(environments); i++) {
        json_t     *each = json_array_get(environments, i);
        const char *version = package_python_version(each);

        if (!json_is_true(json_object_get(each, "allowed")) || !environment_has_builder(fleet, each))
            continue;
        first = first ? first : each;
        if (!*version || (!has_version(candidates, version) && (!specifiers || fits(version, specifiers))))
            json_array_append(candidates, each);
    }
    if (first && !json_array_size(candidates))
        json_array_append(candidates, first);
    free(specifiers);
    return candidates;
}

const char *package_python_version(const json_t *environment)
{
    return text_of(json_object_get(environment, "versions"), "python");
}

static bool has_file(const char *folder, const char *name)
{
    char *path = xprintf("%s/%s", folder, name);
    bool  exists = !access(path, F_OK);

    free(path);
    return exists;
}

/* Searches from the list's folder up to the top of its project. Owned; NULL if there is none. */
static char *find_pin_file(const char *path)
{
    char *folder = realpath(path, NULL), *found = NULL;

    for (char *slash; folder && (slash = strrchr(folder, '/'));) {
        *slash = '\0';
        if (has_file(folder, PIN_FILE))
            found = xprintf("%s/" PIN_FILE, folder);
        if (found || has_file(folder, "pyproject.toml") || has_file(folder, ".git"))
            break;
    }
    free(folder);
    return found;
}

enum outcome package_python_keep_pinned(const char *path, json_t *candidates)
{
    char        *file = json_array_size(candidates) ? find_pin_file(path) : NULL;
    struct buf   text = {0};
    char        *pin = file && !textfile_read(file, PIN_MAX, &text, &(struct fault){0}) ? find(PIN, text.data) : NULL;
    enum outcome o = EXIT_OK;

    for (size_t i = pin ? json_array_size(candidates) : 0; i--;) {
        const json_t *each = json_array_get(candidates, i);
        const char   *version = package_python_version(each);

        if (!*version || !compare(version, pin, 2))
            continue;
        if (json_array_size(candidates) == 1)
            o = give_up(EXIT_LOCAL,
                        "%s asks for Python %s, but the jobs would get %s. Add --env %s to accept that; `millrace "
                        "environments` lists the fleet's",
                        file, pin, version, text_of(each, "name"));
        json_array_remove(candidates, i);
    }
    free(pin);
    free(file);
    buf_free(&text);
    return o;
}
