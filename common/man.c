/* SPDX-License-Identifier: Apache-2.0 */
/* man.c - prints roff. */
#include "common/man.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>

void man_begin(const char *program, int section, const char *purpose)
{
    fputs(".TH ", stdout);
    for (const char *c = program; *c; c++)
        putchar(toupper((unsigned char)*c));
    printf(" %d \"\" \"millrace " MILLRACE_VERSION "\" \"Millrace\"\n.SH NAME\n", section);
    man_text(program);
    fputs(" \\- ", stdout);
    man_text(purpose);
    putchar('\n');
}

void man_text(const char *text)
{
    bool is_start = true;

    for (; *text; text++) {
        if (is_start && (*text == '.' || *text == '\''))
            fputs("\\&", stdout);
        if (*text == '\\')
            fputs("\\e", stdout);
        else if (*text == '-')
            fputs("\\-", stdout);
        else
            putchar(*text);
        is_start = *text == '\n';
    }
}

void man_term(const char *term, const char *value)
{
    fputs(".TP\n\\fB", stdout);
    man_text(term);
    fputs("\\fR", stdout);
    if (value) {
        fputs(" \\fI", stdout);
        man_text(value);
        fputs("\\fR", stdout);
    }
    putchar('\n');
}
