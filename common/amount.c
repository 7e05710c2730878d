/* SPDX-License-Identifier: Apache-2.0 */
/* amount.c - parses and formats amounts in integer bytes or nanoseconds, so that 0.1h is exactly 360 s. */
#include "common/amount.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

__extension__ typedef unsigned __int128 wide;

#define DIGITS "0123456789"
#define MANTISSA_MAX ((wide)1 << 66) /* later digits are dropped; ten times this, times any scale, is below CEILING */
#define CEILING ((wide)1 << 120)     /* sums saturate here */
#define EXPONENT_DIGITS_MAX 3
#define SECOND_NS UINT64_C(1000000000)
#define DURATION_UNITS "a bare number counts %s; ms, s, m, h and d may follow it"

static const struct {
    const char *name;
    uint64_t    scale; /* in bytes or nanoseconds */
} units[] = {
    [UNIT_COUNT] = {"", 1},
    [UNIT_BYTES] = {"bytes", 1},
    [UNIT_MIB] = {"MiB", 1 << 20},
    [UNIT_MS] = {"ms", SECOND_NS / 1000},
    [UNIT_SECONDS] = {"seconds", SECOND_NS},
    [UNIT_HOURS] = {"hours", 3600 * SECOND_NS},
};

/* Tables list the largest suffix first. names[0] is used for output. */
struct suffix {
    uint64_t    scale;
    const char *names[6];
};

static const struct suffix sizes[] = {
    {UINT64_C(1) << 40, {"T", "Ti", "TB", "TiB"}},
    {1 << 30, {"G", "Gi", "GB", "GiB"}},
    {1 << 20, {"M", "Mi", "MB", "MiB"}},
    {1 << 10, {"K", "Ki", "KB", "KiB"}},
    {1, {"B"}},
    {0},
};

static const struct suffix durations[] = {
    {86400 * SECOND_NS, {"d", "day", "days"}},
    {3600 * SECOND_NS, {"h", "hr", "hrs", "hour", "hours"}},
    {60 * SECOND_NS, {"m", "min", "mins", "minute", "minutes"}},
    {SECOND_NS, {"s", "sec", "secs", "second", "seconds"}},
    {SECOND_NS / 1000, {"ms"}},
    {0},
};

/* digits * 10^exponent */
struct number {
    wide digits;
    long exponent;
    bool is_truncated; /* nonzero digits were dropped */
};

static bool is_size(enum unit unit) { return unit == UNIT_BYTES || unit == UNIT_MIB; }

static const struct suffix *suffixes_of(enum unit unit)
{
    static const struct suffix none[] = {{0}};

    return unit == UNIT_COUNT ? none : is_size(unit) ? sizes : durations;
}

enum unit unit_named(const char *name)
{
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (strcmp(units[i].name, name) == 0)
            return (enum unit)i;
    return UNIT_COUNT;
}

/* Each take_ function advances *at past what it has parsed. */

static size_t take_digits(const char **at, bool is_fraction, struct number *n)
{
    size_t count = strspn(*at, DIGITS);

    for (const char *end = *at + count; *at < end; ++*at) {
        if (n->digits < MANTISSA_MAX) {
            n->digits = n->digits * 10 + (unsigned)(**at - '0');
            n->exponent -= is_fraction;
        } else {
            n->is_truncated |= **at != '0';
            n->exponent += !is_fraction;
        }
    }
    return count;
}

static void take_exponent(const char **at, struct number *n)
{
    const char *sign = *at + 1, *digits;
    size_t      count;

    if (**at != 'e' && **at != 'E')
        return;
    digits = sign + (*sign == '+' || *sign == '-');
    count = strspn(digits, DIGITS);
    if (!count || count > EXPONENT_DIGITS_MAX)
        return;
    n->exponent += strtol(sign, NULL, 10);
    *at = digits + count;
}

static bool take_number(const char **at, struct number *out)
{
    size_t count;

    *out = (struct number){0};
    count = take_digits(at, false, out);
    if (**at == '.') {
        ++*at;
        count += take_digits(at, true, out);
    }
    take_exponent(at, out);
    return count;
}

/* Searches from row on. Durations are case-sensitive: 5M could mean months, or be a misplaced size. */
static const struct suffix *take_suffix(const char **at, const struct suffix *row, bool is_any_case)
{
    const char *word = *at + (**at == ' ');
    size_t      len = 0;

    while (isalpha((unsigned char)word[len]))
        len++;
    for (; row->scale; row++)
        for (const char *const *name = row->names; *name; name++)
            if (strlen(*name) == len && (is_any_case ? strncasecmp : strncmp)(*name, word, len) == 0) {
                *at = word + len;
                return row;
            }
    return NULL;
}

/* Adds number * scale to sum, whose exponent is 0. */
static void add_scaled(struct number *sum, struct number n, uint64_t scale)
{
    n.digits *= scale;
    for (; n.exponent > 0 && n.digits < CEILING; n.exponent--)
        n.digits *= 10;
    for (; n.exponent < 0; n.exponent++) {
        n.is_truncated |= n.digits % 10 != 0;
        n.digits /= 10;
    }
    sum->digits = sum->digits + n.digits < CEILING ? sum->digits + n.digits : CEILING;
    sum->is_truncated |= n.is_truncated;
}

/* Reads all of text as bytes, nanoseconds or a count. */
static bool read_sum(const char *text, enum unit unit, struct number *sum, bool *has_suffix)
{
    const struct suffix *row = suffixes_of(unit);
    struct number        n;

    *sum = (struct number){0};
    for (*has_suffix = false; take_number(&text, &n); text += *text == ' ') {
        if (!*text && !*has_suffix) {
            add_scaled(sum, n, units[unit].scale);
            return true;
        }
        row = take_suffix(&text, row, is_size(unit));
        if (!row)
            return false;
        *has_suffix = true;
        add_scaled(sum, n, row++->scale);
        if (!*text || is_size(unit))
            return !*text;
    }
    return false;
}

bool amount_read(const char *text, enum unit unit, int64_t *out)
{
    struct number sum;
    wide          scale = units[unit].scale, value;
    bool          has_suffix, has_fraction;

    if (!read_sum(text, unit, &sum, &has_suffix))
        return false;
    has_fraction = sum.is_truncated || sum.digits % scale;
    value = sum.digits / scale + has_fraction;
    if (value > INT64_MAX || (has_fraction && !(is_size(unit) && has_suffix)))
        return false;
    *out = (int64_t)value;
    return true;
}

bool amount_read_seconds(const char *text, double *out)
{
    struct number sum;
    bool          has_suffix;

    if (!read_sum(text, UNIT_SECONDS, &sum, &has_suffix))
        return false;
    *out = (double)sum.digits / (double)SECOND_NS;
    return true;
}

bool amount_read_range(const char *text, int64_t *from, int64_t *to)
{
    size_t first = strspn(text, DIGITS), second = first && text[first] == '-' ? strspn(text + first + 1, DIGITS) : 0;

    if (!second || text[first + 1 + second])
        return false;
    if ((first > 1 && *text == '0') || (second > 1 && text[first + 1] == '0')) /* {index} would lose the zeros */
        return false;
    *from = strtoll(text, NULL, 10); /* an overflow gives INT64_MAX */
    *to = strtoll(text + first + 1, NULL, 10);
    return *from <= *to && *to <= ARRAY_MAX;
}

struct amount_text amount_format(int64_t value, enum unit unit)
{
    const struct suffix *row = suffixes_of(unit);
    wide                 base = (wide)(uint64_t)value * units[unit].scale;
    struct amount_text   out;

    while (row->scale && base % row->scale)
        row++;
    if (value && row->scale)
        snprintf(out.text, sizeof out.text, "%lld%s", (long long)(base / row->scale), row->names[0]);
    else
        snprintf(out.text, sizeof out.text, "%lld", (long long)value);
    return out;
}

struct amount_text amount_expected(enum unit unit, int64_t min, int64_t max)
{
    struct amount_text from = amount_format(min, unit), to = amount_format(max, unit), out;
    const char        *name = units[unit].name;

    if (unit == UNIT_COUNT)
        snprintf(out.text, sizeof out.text, "a whole number from %.24s to %.24s", from.text, to.text);
    else if (is_size(unit))
        snprintf(out.text, sizeof out.text,
                 "a size from %.24s to %.24s (a bare number counts %s; K, M, G and T may follow it, as in 1.5G)",
                 from.text, to.text, name);
    else
        snprintf(out.text, sizeof out.text, "a duration in whole %s from %.24s to %.24s (" DURATION_UNITS ")", name,
                 from.text, to.text, name);
    return out;
}

struct amount_text amount_expected_seconds(double min, double max)
{
    struct amount_text from = amount_format((int64_t)(min * 1000), UNIT_MS), out;
    struct amount_text to = amount_format((int64_t)(max * 1000), UNIT_MS);

    snprintf(out.text, sizeof out.text, "a duration from %.24s to %.24s (" DURATION_UNITS ")", from.text, to.text,
             units[UNIT_SECONDS].name);
    return out;
}
