/* SPDX-License-Identifier: Apache-2.0 */
/* exact.c - detects integers that float64 would round. */
#include "kinds/matrix/spec/exact.h"

#include <math.h>
#include <stdio.h>

#include "common/str.h"

#define FLOAT_EXACT 0x1p53

bool exact_add(struct exact *x, const char *text, const char *end, const double *numbers, size_t count)
{
    unsigned char has_float = 0;
    double        max = 0;

    if (!x->is_integer)
        return false;
    for (; text < end; text++)
        has_float |= (*text == '.') | (*text == 'e') | (*text == 'E');
    for (size_t i = 0; i < count; i++)
        max = fabs(numbers[i]) > max ? fabs(numbers[i]) : max;
    x->is_integer = !has_float;
    x->max = max > x->max ? max : x->max;
    return x->is_integer && max >= FLOAT_EXACT && !*x->lost;
}

void exact_read(struct exact *x, const char *text, const char *end, double value)
{
    const char *first = text;
    char        digits[24];

    if (fabs(value) < FLOAT_EXACT || *x->lost)
        return;
    while (*first == '-' || *first == '0')
        first++;
    (void)snprintf(digits, sizeof digits, "%.0f", fmin(fabs(value), 0x1p63));
    if (fabs(value) >= 0x1p63 || !span_is(first, (size_t)(end - first), digits))
        (void)snprintf(x->lost, sizeof x->lost, "%.*s", (int)(end - text), text);
}

bool exact_fits_floats(const struct exact *a, const struct exact *b, uint64_t k)
{
    return a->is_integer && b->is_integer && a->max * b->max * (double)k < FLOAT_EXACT;
}
