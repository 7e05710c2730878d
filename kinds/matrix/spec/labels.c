/* SPDX-License-Identifier: Apache-2.0 */
/* labels.c - names differ from the data beside them in their quotes, their digits, their size or their order. Each rule
 * asks for as much of that as ordinary matrices rarely have: test_table_doubts.py measures both kinds of mistake.
 * A column needs more evidence than a row, because the columns of ordinary data differ from each other. */
#include "kinds/matrix/spec/labels.h"

#include <math.h>

#define NAME_PLACES_MAX 4 /* as in 0.125 */

/* The first row or column, which may hold names, and the rows or columns that follow it. */
struct split {
    struct series first;
    struct series across; /* the first column if `first` is a row, and the reverse */
    struct series rest[SAMPLE_SIDE - 1];
    int           rest_count;
};

typedef struct series series_fn(const struct sample *s, int i);

static void split_sample(const struct sample *s, series_fn *along, series_fn *across, struct split *out)
{
    out->first = along(s, 0);
    out->across = across(s, 0);
    out->rest_count = out->across.count - 1;
    for (int i = 0; i < out->rest_count; i++)
        out->rest[i] = along(s, i + 1);
}

/* ---- the first series against the rest ---- */

static bool is_ordered(const struct series *s) { return series_is_sorted(s) && series_is_distinct(s); }

static bool is_quoted_alone(const struct split *s)
{
    return series_has_quotes(&s->first, QUOTES_TEXT) && series_has_quotes(&s->rest[0], QUOTES_NONE);
}

/* The share of the rest that is written with more places than any number of the first series, if these are short. */
static double finer_share(const struct split *s)
{
    int places = series_places(&s->first), count = 0;

    for (int i = 0; i < s->rest_count && places <= NAME_PLACES_MAX; i++)
        for (int k = 0; k < s->first.count; k++)
            count += s->rest[i].at[k].places > places;
    return (double)count / (s->rest_count * s->first.count);
}

/* True if at most a quarter of the rest lies in [low, high]. */
static bool is_rest_outside(const struct split *s, double low, double high)
{
    int count = 0;

    for (int i = 0; i < s->rest_count; i++)
        for (int k = 0; k < s->first.count; k++)
            count += s->rest[i].at[k].value >= low && s->rest[i].at[k].value <= high;
    return 4 * count <= s->rest_count * s->first.count;
}

/* True if the first series is far larger than most of the rest, as wavelengths are. */
static bool is_far_above(const struct split *s)
{
    double low, high;

    series_range(&s->first, &low, &high);
    return low >= 100 && is_rest_outside(s, low / 2, INFINITY);
}

/* True if the matrix has a pattern that explains an orderly first series: it is symmetric, its second series repeats or
 * continues the first (Toeplitz, Hankel, Latin square), or most series are sorted (Vandermonde, Pascal, triangular). */
static bool has_pattern(const struct split *s)
{
    const struct series *first = &s->first, *second = &s->rest[0];
    bool                 is_symmetric = s->rest_count > 1, moves_right = true, moves_left = true;
    bool                 is_permuted = series_is_distinct(second);
    int                  sorted = 0;

    for (int i = 0; i < first->count; i++) {
        is_symmetric &= i >= s->across.count || fabs(first->at[i].value) == fabs(s->across.at[i].value);
        is_permuted &= series_contains(first, second->at[i].value);
        moves_right &= !i || second->at[i].value == first->at[i - 1].value;
        moves_left &= !i || second->at[i - 1].value == first->at[i].value;
    }
    for (int i = 0; i < s->rest_count; i++)
        sorted += series_is_sorted(&s->rest[i]);
    return is_symmetric || is_permuted || moves_right || moves_left || 4 * sorted >= 3 * s->rest_count;
}

/* ---- years and dates ---- */

static bool is_year(double value) { return value >= 1800 && value <= 2100; }

/* YYYYMM */
static bool is_month(double value)
{
    return is_year(floor(value / 100)) && fmod(value, 100) >= 1 && fmod(value, 100) <= 12;
}

/* YYYYMMDD */
static bool is_day(double value)
{
    return is_month(floor(value / 100)) && fmod(value, 100) >= 1 && fmod(value, 100) <= 31;
}

/* True if the first series consists of such integers, and the rest has another size. */
static bool is_calendar(const struct split *s, bool (*is_valid)(double))
{
    double low, high;

    for (int i = 0; i < s->first.count; i++)
        if (s->first.at[i].value != floor(s->first.at[i].value) || !is_valid(s->first.at[i].value))
            return false;
    series_range(&s->first, &low, &high);
    return is_rest_outside(s, 0.9 * low, 1.1 * high) || finer_share(s) >= 0.75;
}

static bool has_dates(const struct split *s)
{
    return (s->first.count > 1 && is_calendar(s, is_day)) || (s->first.count > 2 && is_calendar(s, is_month));
}

/* Any two numbers are ordered, so two years must also be close. */
static bool has_years(const struct split *s)
{
    const struct series *first = &s->first;

    return first->count > 1 && is_calendar(s, is_year) &&
           (first->count > 2 ? is_ordered(first) || is_far_above(s)
                             : is_ordered(first) && fabs(first->at[0].value - first->at[1].value) <= 10);
}

/* ---- column names ---- */

static bool is_round(const struct series *s, double unit)
{
    for (int i = 0; i < s->count; i++)
        if (fmod(s->at[i].value, unit) != 0)
            return false;
    return true;
}

/* 0, 1, 2 or 1, 2, 3 above larger numbers. pandas names unnamed columns from 0. */
static bool counts_above_larger(const struct split *s)
{
    return (series_counts_from(&s->first, 0) || series_counts_from(&s->first, 1)) && is_rest_outside(s, -9, 9);
}

/* One or two numbers say little, so many rows must differ from them. */
static bool names_narrow_table(const struct split *s)
{
    bool is_coarse = !series_places(&s->first) && finer_share(s) == 1;

    if (s->rest_count < 2 || !series_is_distinct(&s->first) || series_is_even(&s->across))
        return false;
    if (is_coarse && (series_counts_from(&s->first, 0) || is_far_above(s)))
        return true;
    if (s->first.count == 1)
        return is_calendar(s, is_day) || (s->rest_count > 3 && is_calendar(s, is_year) && is_far_above(s));
    return s->rest_count > 3 && (is_coarse || is_far_above(s) || counts_above_larger(s));
}

static bool has_other_places(const struct split *s)
{
    const struct series *first = &s->first;
    bool                 is_rest_whole = true;

    for (int i = 0; i < s->rest_count; i++)
        is_rest_whole &= !series_places(&s->rest[i]);
    if (s->rest_count == 1)
        return is_ordered(first) && finer_share(s) == 1 && (first->count > 3 || is_far_above(s) || is_round(first, 5));
    if (is_ordered(first))
        return finer_share(s) >= 0.75 || (is_rest_whole && series_places(first));
    return series_is_distinct(first) && !series_places(first) && finer_share(s) == 1;
}

/* Excepts small examples such as 100, 200, 300 above 1, 2, 3. */
static bool has_other_size(const struct split *s)
{
    const struct series *first = &s->first;

    if (!is_far_above(s) || !series_is_distinct(first))
        return false;
    if (series_is_even(first))
        return s->rest_count > 2 || series_places(&s->rest[0]) || !series_is_even(&s->rest[0]);
    return first->count > 3 && s->rest_count > 1 && (series_is_sorted(first) || !series_places(first));
}

/* For names that are written like the data. Small examples often begin with 1, 2, 3, 4, and a few random numbers are
 * often in order. */
static bool has_order_alone(const struct split *s)
{
    const struct series *first = &s->first;
    double               unit = first->count > 3 ? 5 : 10;

    if (!is_ordered(first) || has_pattern(s))
        return false;
    if (s->rest_count > 1 && (counts_above_larger(s) || (is_round(first, unit) && !is_round(&s->rest[0], 5))))
        return true;
    return first->count > 7 || (series_is_even(first) && first->count > (series_counts_from(first, 1) ? 5 : 4));
}

bool labels_has_column_names(const struct labels *l, int operand)
{
    struct split s;

    split_sample(l->sample, sample_row, sample_column, &s);
    if (!s.rest_count)
        return false;
    if (is_quoted_alone(&s) || has_years(&s) || has_dates(&s))
        return true; /* also below other names: a pivot table has two rows of them */
    if (l->names != NAMES_NONE && l->names != NAMES_OR_TITLE)
        return false;
    if (l->has_corner || (s.first.count > 2 && series_counts_from(&s.first, 0))) /* as pandas writes them */
        return true;
    if (s.first.count < 3) /* B has as many rows as A has columns, which outweighs such evidence */
        return !operand && names_narrow_table(&s);
    return has_other_places(&s) || has_other_size(&s) || has_order_alone(&s);
}

/* ---- row names ---- */

/* Integers from 0. R names a row that was drawn twice 7 and 7.1. */
static bool may_be_index(const struct series *s)
{
    for (int i = 0; i < s->count; i++) {
        double value = s->at[i].value;

        if (value < 0 || (s->at[i].places && (value == floor(value) || !series_contains(s, floor(value)))))
            return false;
    }
    return true;
}

/* An index in a table without names. rows: of the whole table. */
static bool is_bare_index(const struct split *s, uint64_t rows)
{
    const struct series *first = &s->first;
    bool                 from_0 = series_counts_from(first, 0), from_1 = series_counts_from(first, 1);
    double               low, high;

    if (series_places(first) || !series_is_distinct(first))
        return false;
    if (finer_share(s) < 0.75)
        return first->count > (from_0 || from_1 ? 5 : 7) && series_is_sorted(first) && !has_pattern(s);
    series_range(first, &low, &high);
    if (first->count > 4) /* filtered, or sorted by another column */
        return series_is_sorted(first) || (high <= (double)rows && 2 * high >= (double)rows);
    return (from_0 && first->count > 2) || (from_1 && first->count > 3);
}

/* Decides between R's names and a title. One word above two columns is more often a title. */
static bool is_unnamed_index(const struct split *s)
{
    if (finer_share(s) >= 0.75)
        return true;
    return series_is_distinct(&s->first) && (s->rest_count > 1 || s->first.count > 4);
}

bool labels_has_row_names(const struct labels *l)
{
    struct split s;

    split_sample(l->sample, sample_column, sample_row, &s);
    if (!s.rest_count)
        return false;
    if (l->names == NAMES_BUT_FIRST || is_quoted_alone(&s) || has_dates(&s))
        return true;
    if (l->names == NAMES_ALL || !may_be_index(&s.first))
        return false;
    if (l->names == NAMES_OF_INDEX || (l->names == NAMES_OR_TITLE && is_unnamed_index(&s)))
        return true;
    return (s.first.count > 2 && has_years(&s)) || is_bare_index(&s, l->rows);
}
