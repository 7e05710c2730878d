/* SPDX-License-Identifier: Apache-2.0 */
/* lookalike.c - heuristics for text that resembles a number. */
#include "kinds/matrix/spec/lookalike.h"

#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "common/text.h"
#include "kinds/matrix/spec/cell.h"
#include "kinds/matrix/spec/notation.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum character { SYMBOL, DIGIT, LETTER };

/* Classifies non-ASCII characters. The first matching range wins; all other characters count as letters. */
static const struct {
    uint32_t       from, to;
    enum character type;
} ranges[] = {
    {0xb5, 0xb5, LETTER},     /* micro */
    {0xbc, 0xbe, DIGIT},      /* fractions */
    {0x80, 0xbf, SYMBOL},     /* currencies, plus or minus, blanks */
    {0x660, 0x669, DIGIT},    /* Arabic */
    {0x6f0, 0x6f9, DIGIT},    /* Persian */
    {0x966, 0x96f, DIGIT},    /* Devanagari */
    {0x221e, 0x221e, DIGIT},  /* infinity */
    {0x2100, 0x214f, LETTER}, /* ohm, numero */
    {0x2206, 0x2206, LETTER}, /* delta */
    {0x2000, 0x2bff, SYMBOL}, /* dashes, invisible marks, currencies, mathematics */
    {0x3000, 0x3000, SYMBOL}, /* full-width space */
    {0xff10, 0xff19, DIGIT},  /* full-width digits */
    {0xfeff, 0xff20, SYMBOL}, /* a second byte-order mark, full-width signs */
    {0xffe0, 0xffe6, SYMBOL}, /* full-width currencies */
};

static bool is_letter(char c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; }

/* Classifies the character at *p and moves *p past it. */
static enum character next_character(const char **p, const char *end)
{
    const char *at = *p;
    size_t      len = text_character(at, (size_t)(end - at));
    uint32_t    code = (unsigned char)*at & (0xffU >> (len + 1));

    *p += len ? len : 1;
    if (len == 1)
        return is_digit(*at) ? DIGIT : is_letter(*at) ? LETTER : SYMBOL;
    if (!len) /* the currencies, dashes and signs of Windows-1252 */
        return strchr("\x80\x96\x97\xa0\xa3\xa5\xb1", *at) ? SYMBOL : LETTER;
    for (size_t i = 1; i < len; i++)
        code = code << 6 | ((unsigned char)at[i] & 0x3f);
    for (size_t i = 0; i < COUNT(ranges); i++)
        if (code >= ranges[i].from && code <= ranges[i].to)
            return ranges[i].type;
    return LETTER;
}

/* The length of the first word that is a prefix of the text, ignoring case; 0: none. */
static size_t match_prefix(const char *p, const char *end, const char *const *words, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (p < end && (*p | 0x20) == (*words[i] | 0x20) && (size_t)(end - p) >= strlen(words[i]) &&
            !strncasecmp(p, words[i], strlen(words[i])))
            return strlen(words[i]);
    return 0;
}

static bool is_value_word(const char *p, const char *end)
{
    static const char *const words[] = {"true", "false", "nan(ind)", "nan",     "infinity", "inf", "nat",
                                        "<na>", "n.a.",  "#nv",      "missing", "nil",      "\\n", "undefined"};

    p += *p == '-' || *p == '+';
    return p < end && match_prefix(p, end, words, COUNT(words)) == (size_t)(end - p);
}

/* True if [p, end) is a unit, as in 450nm, rather than a number's suffix, as in 5k, 2j or 1f. */
static bool is_unit(const char *p, const char *end)
{
    static const char *const number_suffixes[] = {"usd", "eur", "gbp", "chf", "jpy", "bn", "mio", "im", "ll", "ul"};
    const char              *at = p;

    while (at < end && is_letter(*at))
        at++;
    if (at < end || p == end || (*p | 0x20) == 'x')
        return false;
    return end - p == 1 ? strchr("hsgy", *p) != NULL : !match_prefix(p, end, number_suffixes, COUNT(number_suffixes));
}

/* Whether the text is a time, or a date of three parts such as 2020-01-31 or 31.1.2020. */
static bool is_date_or_time(const char *digits, const char *end)
{
    const char *first = skip_digits(digits, end), *second = first < end ? skip_digits(first + 1, end) : end;

    if (second - first == 3 && *first == ':')
        return true;
    return second - first >= 2 && second - first <= 3 && end - second > 1 && *first && strchr("-/.", *first) &&
           *second == *first && is_digit(second[1]);
}

/* Recognises names that start with a number. digits: the field's first digit. */
static bool is_numbered_name(const char *digits, const char *end)
{
    static const char *const ordinals[] = {"st", "nd", "rd", "th"};
    static const char *const periods[] = {"q", "h", "w", "m", "-q", "-h", "-w", " q", " h", "_q"};
    const char              *rest = skip_digits(digits, end);
    size_t                   period = rest - digits == 4 ? match_prefix(rest, end, periods, COUNT(periods)) : 0;

    if (end - rest > 1 && (*rest == '/' || *rest == '_') && is_letter(rest[1]))
        return true;
    return match_prefix(rest, end, ordinals, COUNT(ordinals)) || is_unit(rest, end) || is_date_or_time(digits, end) ||
           (period && rest + period < end && is_digit(rest[period]));
}

bool lookalike_is_number(const char *p, const char *end)
{
    static const char *const prefixes[] = {"usd", "eur", "gbp", "chf", "jpy", "us$", "r$", "np.float", "np.int"};

    cell_trim(&p, &end);
    if (p == end)
        return false;
    if (is_value_word(p, end))
        return true;
    if (*p == '#')
        return false;
    p += match_prefix(p, end, prefixes, COUNT(prefixes));
    while (p < end) {
        const char    *at = p;
        enum character type = next_character(&p, end);

        if (type != SYMBOL)
            return type == DIGIT && !is_numbered_name(at, end);
    }
    return false;
}

bool lookalike_is_title(const char *p, const char *end)
{
    int letters = 0, marks = 0; /* consecutive letters; separators between the digits of one word */

    for (const char *start = p; p < end && letters < 3 && marks < 2;) {
        const char    *at = p;
        enum character type = next_character(&p, end);

        letters = type == LETTER ? letters + (int)(p - at) : 0; /* one CJK character can be a word */
        if (type != DIGIT && at > start && p < end && is_digit(at[-1]) && is_digit(*p) && *at && strchr("-/.:", *at))
            marks += *at == ':' ? 2 : 1;
        else if (type != DIGIT)
            marks = 0;
    }
    return letters >= 3 || marks >= 2;
}

static bool is_one_of(const char *p, const char *end, const char *const *words, size_t count)
{
    cell_trim(&p, &end);
    for (size_t i = 0; i < count; i++)
        if (cell_is_word(p, end, words[i]))
            return true;
    return false;
}

bool lookalike_is_missing(const char *p, const char *end)
{
    static const char *const words[] = {"--", "..", "...", ":", "\u2013", "\u2014", "\u2026", "*", "n.d.", "n/d", "nd"};

    return is_one_of(p, end, words, COUNT(words));
}

bool lookalike_is_index_name(const char *p, const char *end)
{
    static const char *const words[] = {"unnamed: 0", "index", "level_0", "...1", "row.names",
                                        "rowname",    "rowid", "id",      "idx"};

    return is_one_of(p, end, words, COUNT(words));
}

bool lookalike_is_phrase(const char *p, const char *end)
{
    static const char *const words[] = {"matrix", "table", "data", "example", "the", "of", "for"};

    cell_trim(&p, &end);
    if (p < end && (end[-1] == ':' || end[-1] == '='))
        return true;
    while (p < end) {
        const char *stop = cell_end(p, end, ' ');

        if (is_one_of(p, stop, words, COUNT(words)))
            return true;
        p = stop + (stop < end);
    }
    return false;
}
