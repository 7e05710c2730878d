/* SPDX-License-Identifier: Apache-2.0 */
/* clock.c - the clocks, and times as text. */
#include "common/clock.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

static int64_t read_us(clockid_t id)
{
    struct timespec ts;

    clock_gettime(id, &ts);
    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

int64_t mono_us(void) { return read_us(CLOCK_MONOTONIC); }
int64_t mono_ms(void) { return read_us(CLOCK_MONOTONIC) / 1000; }
int64_t wall_ms(void) { return read_us(CLOCK_REALTIME) / 1000; }
int64_t thread_cpu_ms(void) { return read_us(CLOCK_THREAD_CPUTIME_ID) / 1000; }

/* So many digits of value, right to left. */
static void put_digits(char *end, int count, unsigned value)
{
    for (; count > 0; count--, value /= 10)
        *--end = (char)('0' + value % 10);
}

/* By arithmetic, ten times as fast as by gmtime_r and strftime: every line of the log begins so. The year is taken to
 * begin in March: then the odd day is its last one, and the lengths of the months follow a straight line. 146097 days
 * are 400 years; day 0 of 1970 is the 719468th since March of the year 0. */
void wall_format(int64_t wall, char out[WALL_TEXT_BYTES])
{
    int64_t  ms = wall < 0 ? 0 : wall > WALL_MAX_MS ? WALL_MAX_MS : wall;
    unsigned of_day = (unsigned)(ms / 1000 % 86400);
    unsigned days = (unsigned)(ms / 86400000) + 719468;
    unsigned of_era = days % 146097;
    unsigned years = (of_era - of_era / 1460 + of_era / 36524 - of_era / 146096) / 365;
    unsigned of_year = of_era - (365 * years + years / 4 - years / 100);
    unsigned month = (5 * of_year + 2) / 153; /* 0 is March */

    memcpy(out, "0000-00-00T00:00:00.000Z", WALL_TEXT_BYTES);
    put_digits(out + 4, 4, years + days / 146097 * 400 + (month >= 10));
    put_digits(out + 7, 2, month < 10 ? month + 3 : month - 9);
    put_digits(out + 10, 2, of_year - (153 * month + 2) / 5 + 1);
    put_digits(out + 13, 2, of_day / 3600);
    put_digits(out + 16, 2, of_day / 60 % 60);
    put_digits(out + 19, 2, of_day % 60);
    put_digits(out + 23, 3, (unsigned)(ms % 1000));
}

/* ---- reading: each take_ function moves *at past what it has read ------------------------------------------------ */

static bool take_one_of(const char **at, const char *characters)
{
    bool is_there = **at && strchr(characters, **at);

    *at += is_there;
    return is_there;
}

static bool take_digits(const char **at, int least, int most, int *out)
{
    int count = 0;

    for (*out = 0; count < most && isdigit((unsigned char)**at); count++)
        *out = *out * 10 + *(*at)++ - '0';
    return count >= least;
}

/* A separator and a field. Released versions take one digit, too. */
static bool take_field(const char **at, const char *separators, int most, int *out)
{
    return take_one_of(at, separators) && take_digits(at, 1, 2, out) && *out <= most;
}

static bool take_date(const char **at, struct tm *t)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int              year, month;
    bool             is_leap;

    if (!take_digits(at, 4, 4, &year) || !take_field(at, "-", 12, &month) || !month)
        return false;
    is_leap = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    t->tm_year = year - 1900;
    t->tm_mon = month - 1;
    return take_field(at, "-", days[month - 1] + (month == 2 && is_leap), &t->tm_mday) && t->tm_mday;
}

static bool take_time(const char **at, struct tm *t, int *ms)
{
    if (!take_field(at, "Tt ", 23, &t->tm_hour) || !take_field(at, ":", 59, &t->tm_min))
        return false;
    if (**at != ':')
        return true;
    if (!take_field(at, ":", 60, &t->tm_sec)) /* 60: a leap second */
        return false;
    if (!take_one_of(at, ".,"))
        return true;
    if (!isdigit((unsigned char)**at))
        return false;
    for (int place = 100; isdigit((unsigned char)**at); place /= 10)
        *ms += place * (*(*at)++ - '0');
    return true;
}

/* "Z", or how far the clock is ahead of UTC. In a query, a + may have become a blank. */
static bool take_offset(const char **at, int *minutes)
{
    int sign, hours, rest = 0;

    if (take_one_of(at, "Zz"))
        return true;
    if (**at == ' ' && !isdigit((unsigned char)(*at)[1])) /* "12:00:00 +0200", as git prints it */
        ++*at;
    sign = **at == '-' ? -1 : 1;
    if (!take_one_of(at, "+- ") || !take_digits(at, 2, 2, &hours) || hours > 23)
        return false;
    if ((take_one_of(at, ":") || **at) && (!take_digits(at, 2, 2, &rest) || rest > 59))
        return false;
    *minutes = sign * (hours * 60 + rest);
    return true;
}

int64_t wall_parse(const char *text)
{
    struct tm t = {0};
    int       ms = 0, offset = 0;
    int64_t   wall;

    if (!take_date(&text, &t) || !take_time(&text, &t, &ms) || !take_offset(&text, &offset) || *text)
        return -1;
    wall = ((int64_t)timegm(&t) - (int64_t)offset * 60) * 1000 + ms;
    return wall < 0 ? 0 : wall > WALL_MAX_MS ? WALL_MAX_MS : wall;
}
