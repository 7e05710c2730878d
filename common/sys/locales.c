/* SPDX-License-Identifier: Apache-2.0 */
/* locales.c - asks the C library for a locale, without changing that of the process. */
#include "common/sys/locales.h"

#include <locale.h>
#include <stdcountof.h>

#include "common/str.h"

static const struct {
    const char *start;
    int         mask;
} variables[] = {
    {"LANG=", LC_ALL_MASK},
    {"LC_ALL=", LC_ALL_MASK},
    {"LC_ADDRESS=", LC_ADDRESS_MASK},
    {"LC_COLLATE=", LC_COLLATE_MASK},
    {"LC_CTYPE=", LC_CTYPE_MASK},
    {"LC_IDENTIFICATION=", LC_IDENTIFICATION_MASK},
    {"LC_MEASUREMENT=", LC_MEASUREMENT_MASK},
    {"LC_MESSAGES=", LC_MESSAGES_MASK},
    {"LC_MONETARY=", LC_MONETARY_MASK},
    {"LC_NAME=", LC_NAME_MASK},
    {"LC_NUMERIC=", LC_NUMERIC_MASK},
    {"LC_PAPER=", LC_PAPER_MASK},
    {"LC_TELEPHONE=", LC_TELEPHONE_MASK},
    {"LC_TIME=", LC_TIME_MASK},
};

int locales_category(const char *pair)
{
    for (size_t i = 0; i < countof(variables); i++)
        if (starts_with(pair, variables[i].start))
            return variables[i].mask;
    return 0;
}

bool locales_is_plain(const char *name)
{
    return !*name || !strcmp(name, "C") || starts_with(name, "C.") || !strcmp(name, "POSIX");
}

bool locales_has(const char *pair)
{
    const char *name = strchr(pair, '=') + 1;
    locale_t    locale;

    if (locales_is_plain(name))
        return true;
    locale = strpbrk(name, "/;") ? NULL : newlocale(locales_category(pair), name, NULL);
    if (locale)
        freelocale(locale);
    return locale != NULL;
}
