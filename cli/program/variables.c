/* SPDX-License-Identifier: Apache-2.0 */
/* variables.c - checks the values of --set, and sorts them so that their order does not make another job. */
#include "cli/program/variables.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/sys/environment.h"
#include "common/textfile.h"

#define NAME_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

static enum outcome read_pair(const char *given, struct buf *pair)
{
    int         len = (int)strspn(given, NAME_CHARACTERS);
    const char *value = given[len] ? given + len + 1 : getenv(given);

    if (!len || isdigit((unsigned char)*given) || (given[len] && given[len] != '='))
        return give_up(EXIT_USAGE, "--set takes NAME=VALUE or NAME; a name has letters, digits and _, and does not "
                                   "start with a digit");
    if (!value)
        return give_up(EXIT_USAGE, "--set %.80s: there is no such variable here; export it, or give NAME=VALUE", given);
    buf_printf(pair, "%.*s=%s", len, given, value);
    if (textfile_check(pair, "", &(struct fault){0}))
        return give_up(EXIT_USAGE, "--set %.*s: the value is not UTF-8; encode it, for example with base64", len,
                       given);
    return EXIT_OK;
}

static int by_text(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

enum outcome variables_read(const struct line *line, int option, char ***variables)
{
    const char  *given;
    size_t       count = 0;
    enum outcome o = EXIT_OK;

    *variables = xcalloc((size_t)line->given_count + 1, sizeof **variables);
    for (int at = 0; !o && (given = line_next(line, option, &at));) {
        struct buf pair = {0};

        o = read_pair(given, &pair);
        if (!o)
            (*variables)[count++] = buf_detach(&pair);
        buf_free(&pair);
    }
    environment_merge(*variables);
    for (count = 0; (*variables)[count];)
        count++;
    qsort(*variables, count, sizeof **variables, by_text);
    return o;
}
