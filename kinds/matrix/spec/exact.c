/* SPDX-License-Identifier: Apache-2.0 */
/* exact.c - detects integers that float64 would round. */
#include "kinds/matrix/spec/exact.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define FLOAT_EXACT 0x1p53
#define WHOLE_DIGITS 320 /* of the largest float64, and a NUL */

/* Adding 2^52 rounds a smaller number to an integer, so only an integer is unchanged after subtracting it again. */
static bool is_whole(double magnitude) { return magnitude >= 0x1p52 || magnitude + 0x1p52 - 0x1p52 == magnitude; }

bool exact_add(struct exact *x, const double *numbers, size_t count)
{
    double max = 0;

    for (size_t i = 0; i < count; i++) {
        double magnitude = fabs(numbers[i]);

        max = magnitude > max ? magnitude : max;
    }
    for (size_t i = 0; i < count && x->is_whole; i++)
        x->is_whole = is_whole(fabs(numbers[i]));
    x->max = max > x->max ? max : x->max;
    return max >= FLOAT_EXACT && !x->is_rounded;
}

void exact_read(struct exact *x, const char *text, const char *end, double value)
{
    char   digits[WHOLE_DIGITS];
    size_t len;

    if (fabs(value) < FLOAT_EXACT)
        return;
    while (text < end && (*text == '-' || *text == '+' || *text == '0'))
        text++;
    for (const char *p = text; p < end; p++)
        if (*p < '0' || *p > '9') { /* written as a float, so rounding is expected */
            x->is_whole = false;
            return;
        }
    len = (size_t)snprintf(digits, sizeof digits, "%.0f", fabs(value));
    if (len != (size_t)(end - text) || memcmp(digits, text, len) != 0)
        x->is_rounded = true;
}

enum exactness exact_product(const struct exact *a, const struct exact *b, uint64_t k)
{
    double bound = a->max * b->max * (double)k;

    if (!a->is_whole || !b->is_whole || bound < FLOAT_EXACT)
        return EXACT_IN_FLOATS;
    return a->max < 0x1p63 && b->max < 0x1p63 && bound < 0x1p126 ? EXACT_IN_INTEGERS : EXACT_UNKNOWN;
}
