/* SPDX-License-Identifier: Apache-2.0 */
/* sample.c - the corner of a table, and the properties of a series of numbers. */
#include "kinds/matrix/spec/sample.h"

#include <math.h>

void sample_put(struct sample *s, int row, int col, struct sampled cell)
{
    s->cells[row][col] = cell;
    s->rows = row + 1;
    s->cols = col + 1; /* the last row is complete when the sample is used */
}

struct series sample_row(const struct sample *s, int row)
{
    struct series out = {.count = s->cols};

    for (int i = 0; i < out.count; i++)
        out.at[i] = s->cells[row][i];
    return out;
}

struct series sample_column(const struct sample *s, int col)
{
    struct series out = {.count = s->rows};

    for (int i = 0; i < out.count; i++)
        out.at[i] = s->cells[i][col];
    return out;
}

bool series_is_distinct(const struct series *s)
{
    for (int i = 0; i < s->count; i++)
        for (int k = 0; k < i; k++)
            if (s->at[i].value == s->at[k].value)
                return false;
    return true;
}

bool series_is_sorted(const struct series *s)
{
    bool rises = false, falls = false;

    for (int i = 1; i < s->count; i++) {
        rises |= s->at[i].value > s->at[i - 1].value;
        falls |= s->at[i].value < s->at[i - 1].value;
    }
    return !rises || !falls;
}

/* Decimal steps such as 0.1 are not exact in binary. */
static bool is_near(double a, double b) { return fabs(a - b) <= 1e-9 * fabs(a); }

bool series_is_even(const struct series *s)
{
    bool has_step = true, has_ratio = true;

    for (int i = 2; i < s->count; i++) {
        double a = s->at[i - 2].value, b = s->at[i - 1].value, c = s->at[i].value;

        has_step &= is_near(b - a, c - b);
        has_ratio &= a * b > 0 && is_near(b / a, c / b);
    }
    return s->count > 2 && s->at[0].value != s->at[1].value && (has_step || has_ratio);
}

bool series_counts_from(const struct series *s, double first)
{
    for (int i = 0; i < s->count; i++)
        if (s->at[i].places || s->at[i].value != first + i)
            return false;
    return true;
}

bool series_has_quotes(const struct series *s, enum quotes quotes)
{
    for (int i = 0; i < s->count; i++)
        if (s->at[i].quotes != quotes)
            return false;
    return true;
}

bool series_contains(const struct series *s, double value)
{
    for (int i = 0; i < s->count; i++)
        if (s->at[i].value == value)
            return true;
    return false;
}

int series_places(const struct series *s)
{
    int most = 0;

    for (int i = 0; i < s->count; i++)
        most = s->at[i].places > most ? s->at[i].places : most;
    return most;
}

void series_range(const struct series *s, double *low, double *high)
{
    *low = INFINITY;
    *high = -INFINITY;
    for (int i = 0; i < s->count; i++) {
        *low = fmin(*low, s->at[i].value);
        *high = fmax(*high, s->at[i].value);
    }
}
