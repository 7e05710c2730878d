/* SPDX-License-Identifier: Apache-2.0 */
/* progress.c - incremental parser of progress lines. */
#include "kinds/command/run/output/progress.h"

#include <stdlib.h>
#include <string.h>

#include "common/str.h"

#define WORD "progress "
#define LINE_MAX_BYTES 63 /* a longer `progress` line is ignored */
#define RAISED "raised "
#define RAISED_DIGITS_MAX 9

/* line is NUL-terminated. */
static bool read_progress(const char *line, double *value)
{
    const char *number = line + strlen(WORD);
    size_t      len;
    double      given;
    char       *end;

    if (!starts_with(line, WORD) || strlen(line) > LINE_MAX_BYTES)
        return false;
    len = strspn(number, "0123456789.");
    given = strtod(number, &end);
    if (!len || end != number + len || end[strspn(end, " \t\r")] || given > 1)
        return false;
    *value = given;
    return true;
}

static void read_raised(struct progress *p)
{
    const char *number = p->line + strlen(RAISED), *cause;
    size_t      digits;

    if (!starts_with(p->line, RAISED))
        return;
    digits = strspn(number, "0123456789");
    cause = number + digits;
    if (!digits || digits > RAISED_DIGITS_MAX || (*cause && *cause != ' ' && *cause != '\r'))
        return;
    p->raised = strtoll(number, NULL, 10);
    memcpy(p->exception, cause, strlen(cause) + 1);
}

bool progress_read(struct progress *p, const char *bytes, size_t len, double *value)
{
    bool is_found = false;

    for (size_t i = 0; i < len; i++) {
        if (bytes[i] != '\n') {
            if (p->len < sizeof p->line - 1)
                p->line[p->len++] = bytes[i];
            continue;
        }
        p->line[p->len] = '\0';
        is_found |= read_progress(p->line, value);
        read_raised(p);
        p->len = 0;
    }
    return is_found;
}
