// SPDX-License-Identifier: Apache-2.0
// numtext.cc - converts between numbers and text. C++ because of fast_float and std::to_chars.
#include "common/numtext.h"

#include <charconv>
#include <cmath>
#include <fast_float/fast_float.h>
#include <system_error>

// Only newer releases of fast_float report an error for out-of-range numbers; older ones return infinity or zero.
// Checking the value works with both.
static const char *scan(const char *text, const char *end, double *out)
{
    auto [stop, error] = fast_float::from_chars(text, end, *out);
    bool is_read = error == std::errc() || error == std::errc::result_out_of_range;

    return is_read && std::isfinite(*out) ? stop : nullptr;
}

bool numtext_read(const char *text, const char *end, double *out) { return scan(text, end, out) == end; }

const char *numtext_scan(const char *text, const char *end, double *out) { return scan(text, end, out); }

static bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Rejects forms that fast_float accepts but JSON does not. [text, stop) is a parsed number, and *stop is a comma.
static bool is_json(const char *text, const char *stop)
{
    text += *text == '-';
    if (!is_digit(*text) || (*text == '0' && is_digit(text[1])))
        return false;
    while (text < stop && is_digit(*text))
        text++;
    return *text != '.' || is_digit(text[1]);
}

const char *numtext_scan_list(const char *text, const char *end, double *out, size_t max, size_t *count)
{
    size_t n = 0;

    for (; n < max; n++) {
        const char *stop = scan(text, end, &out[n]);

        if (!stop || stop == end || *stop != ',' || stop - text > NUMTEXT_BYTES || !is_json(text, stop))
            break;
        text = stop + 1;
        text += text < end && *text == ' ';
    }
    *count = n;
    return text;
}

// The shortest form would be 1e+05 for a round integer, and from 2^53 on a row of digits that only looks exact.
template <typename Real> static size_t print(Real value, char *out)
{
    char *end = out + NUMTEXT_BYTES;

    if (!(std::abs(value) < Real{0x1p53}))
        return static_cast<size_t>(std::to_chars(out, end, value, std::chars_format::scientific).ptr - out);
    auto whole = static_cast<int64_t>(value);

    if (whole && static_cast<Real>(whole) == value) // zero keeps its sign
        return numtext_print_int(whole, out);
    return static_cast<size_t>(std::to_chars(out, end, value).ptr - out);
}

size_t numtext_print(double value, char out[NUMTEXT_BYTES]) { return print(value, out); }

size_t numtext_print_f32(float value, char out[NUMTEXT_BYTES]) { return print(value, out); }

size_t numtext_print_int(int64_t value, char out[NUMTEXT_BYTES])
{
    return static_cast<size_t>(std::to_chars(out, out + NUMTEXT_BYTES, value).ptr - out);
}
