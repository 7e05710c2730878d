/* SPDX-License-Identifier: Apache-2.0 */
/* numbers.c - tells the decimal mark from the marks between thousands. */
#include "cli/sweep/numbers.h"

#include <stdcountof.h>

#include "common/str.h"

#define DIGITS "0123456789"

/* Returns the end of a whole number with this mark between its thousands, or NULL. */
static const char *skip_groups(const char *text, const char *mark)
{
    size_t      lead = strspn(text, DIGITS), len = strlen(mark);
    const char *at = text + lead;

    while (starts_with(at, mark) && strspn(at + len, DIGITS) == 3)
        at += len + 3;
    return lead && lead <= 3 && *text != '0' && at > text + lead ? at : nullptr;
}

/* True if the text is the rest of a number, from its decimal mark on. */
static bool is_fraction(const char *text, char mark)
{
    size_t digits = *text == mark ? strspn(text + 1, DIGITS) : 0;

    if (!digits)
        return false;
    text += 1 + digits;
    if (*text == 'e' || *text == 'E')
        text += 1 + strspn(text + 1, "+-" DIGITS);
    text += *text == ' ';
    return !*text || !strcmp(text, "%") || !strcmp(text, "€");
}

enum number_form numbers_form_of(const char *cell)
{
    static const char *const before_comma[] = {".", " ", "'", "\u00a0", "\u202f"};
    const char              *start = cell + (*cell == '-' || *cell == '+'), *rest = start + strspn(start, DIGITS);
    const char              *end = skip_groups(start, ",");

    if (rest == start || !*rest)
        return NUMBER_OTHER;
    if (is_fraction(rest, ','))
        return NUMBER_DECIMAL_COMMA;
    if (end && (!*end || is_fraction(end, '.')))
        return NUMBER_GROUPED;
    for (size_t i = 0; i < countof(before_comma); i++)
        if ((end = skip_groups(start, before_comma[i])) && is_fraction(end, ','))
            return NUMBER_GROUPED;
    end = skip_groups(start, ".");
    if (end && !*end && strlen(rest) < strlen(".168.100.200")) /* not an IP address */
        return NUMBER_GROUPED_POINTS;
    return is_fraction(rest, '.') ? NUMBER_DECIMAL_POINT : NUMBER_OTHER;
}

void numbers_make_point(char *cell)
{
    if (numbers_form_of(cell) == NUMBER_DECIMAL_COMMA)
        *strchr(cell, ',') = '.';
}
