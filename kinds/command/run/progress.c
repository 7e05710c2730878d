/* SPDX-License-Identifier: Apache-2.0 */
/* progress.c - incremental parser of progress lines. */
#include "kinds/command/run/progress.h"

#include <stdlib.h>
#include <string.h>

#define WORD "progress "

/* line is NUL-terminated. */
static bool read_line(const char *line, double *value)
{
    const char *number = line + strlen(WORD);
    size_t      len;
    double      given;
    char       *end;

    if (strncmp(line, WORD, strlen(WORD)) != 0)
        return false;
    len = strspn(number, "0123456789.");
    given = strtod(number, &end);
    if (!len || end != number + len || end[strspn(end, " \t\r")] || given > 1)
        return false;
    *value = given;
    return true;
}

bool progress_read(struct progress *p, const char *bytes, size_t len, double *value)
{
    bool is_found = false;

    for (size_t i = 0; i < len; i++) {
        if (bytes[i] != '\n') {
            if (p->len < sizeof p->line)
                p->line[p->len++] = bytes[i];
            continue;
        }
        if (p->len < sizeof p->line) {
            p->line[p->len] = '\0';
            is_found |= read_line(p->line, value);
        }
        p->len = 0;
    }
    return is_found;
}
