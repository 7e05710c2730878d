/* SPDX-License-Identifier: Apache-2.0 */
/* margins.c - parses header= and labels=, and writes the values that a refusal suggests. */
#include "kinds/matrix/spec/margins.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/str.h"
#include "kinds/matrix/spec/matrix.h"
#include "kinds/matrix/spec/notation.h"

struct margins margins_default(void)
{
    return (struct margins){{.name = matrix_spec.params[MATRIX_HEADER].name, .counts = {MARGIN_AUTO, MARGIN_AUTO}},
                            {.name = matrix_spec.params[MATRIX_LABELS].name, .counts = {MARGIN_AUTO, MARGIN_AUTO}}};
}

static bool read_count(const char *text, const char *end, int *count)
{
    const long value = strtol(text, nullptr, 10);

    if (span_is(text, (size_t)(end - text), "auto"))
        *count = MARGIN_AUTO;
    else if (text < end && skip_digits(text, end) == end && value <= MARGIN_MAX)
        *count = (int)value;
    else
        return false;
    return true;
}

static enum err take(struct margin *m, struct args *args, int param, struct fault *why)
{
    const char *text = args_text(args, param);

    if (!text)
        return ERR_OK;
    const char *end = text + strlen(text), *comma = strchr(text, ',');

    args->real[param] = NAN;
    m->is_single = !comma;
    if (read_count(text, comma ? comma : end, &m->counts[0]) &&
        read_count(comma ? comma + 1 : text, end, &m->counts[1]))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s must have a number up to %d or auto for A and for B, such as 1,0, not '%s'",
                     m->name, MARGIN_MAX, text);
}

enum err margins_take(struct margins *m, struct args *args, struct fault *why)
{
    const enum err e = take(&m->header, args, MATRIX_HEADER, why);

    return e ? e : take(&m->labels, args, MATRIX_LABELS, why);
}

static enum err check_pair(const struct margin *m, struct fault *why)
{
    const int count = m->counts[0];

    if (!m->is_single || count <= 0)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "A and B are both tables, so %s needs a value for each: %d,0 or 0,%d or %d,%d",
                     m->name, count, count, count, count);
}

enum err margins_check_pair(const struct margins *m, struct fault *why)
{
    const enum err e = check_pair(&m->header, why);

    return e ? e : check_pair(&m->labels, why);
}

static enum err check_used(const struct margin *m, const bool is_table[2], struct fault *why)
{
    for (int i = 0; i < 2; i++)
        if (m->counts[i] > 0 && !is_table[i] && !(m->is_single && is_table[!i]))
            return fault_set(why, ERR_PARAM, "%s is %d for %c, which is not a table; make that 0, or leave it out",
                             m->name, m->counts[i], 'A' + i);
    return ERR_OK;
}

enum err margins_check_used(const struct margins *m, const bool is_table[2], struct fault *why)
{
    const enum err e = check_used(&m->header, is_table, why);

    return e ? e : check_used(&m->labels, is_table, why);
}

struct suggestion {
    char text[48];
};

/* The parameter with this count for the operand, and with what was said about the other. */
static struct suggestion suggest(const struct margin *m, int operand, uint64_t count)
{
    struct suggestion out;
    char              values[2][12] = {"auto", "auto"};
    const int         other = m->counts[!operand];

    (void)snprintf(values[operand], sizeof values[operand], "%d", (int)count);
    if (other == 0 || (other > 0 && !m->is_single))
        (void)snprintf(values[!operand], sizeof values[!operand], "%d", other);
    (void)snprintf(out.text, sizeof out.text, "%s=%s,%s", m->name, values[0], values[1]);
    return out;
}

enum err margin_advise(const struct margin *m, int operand, uint64_t count, struct fault *why)
{
    const struct fault cause = *why;

    return fault_set(why, cause.err, "%s. If these are names, say %s (millrace matmul: --%s)", cause.detail,
                     suggest(m, operand, count).text, m->name);
}

enum err margin_ask(const struct margin *m, int operand, uint64_t count, struct fault *why)
{
    const struct fault cause = *why;

    return fault_set(why, cause.err, "%s. Say %s if these are names, or %s if they are data (millrace matmul: --%s)",
                     cause.detail, suggest(m, operand, count).text, suggest(m, operand, 0).text, m->name);
}
