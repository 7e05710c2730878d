/* SPDX-License-Identifier: Apache-2.0 */
/* cron.c - parses an expression into a bit mask per field, and searches local time for the next match. */
#include "api/schedules/cron.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define BLANKS " \t\r\n"
#define YEARS_MAX 12       /* 29 February may be eight years away */
#define CHANGE_MAX_S 10800 /* clocks are put back by three hours at most */
#define NAME_LETTERS_MIN 3
#define ALL_HOURS ((UINT64_C(1) << 24) - 1)

static const char *const names_of_months[] = {"january", "february", "march",     "april",   "may",      "june",
                                              "july",    "august",   "september", "october", "november", "december"};
static const char *const names_of_days[] = {"sunday",   "monday", "tuesday", "wednesday",
                                            "thursday", "friday", "saturday"};

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELD_COUNT };

static const struct field {
    const char        *name;
    int                least, most;
    int                cycle; /* distinct values: weekday 7 is Sunday again */
    bool               wraps; /* a range may wrap, as in 22-2 or fri-mon */
    const char *const *names; /* starting at least; may be NULL */
    const char        *long_step_hint;
} fields[FIELD_COUNT] = {
    [MINUTE] = {"minute", 0, 59, 60, false, NULL,
                "every 2 hours is '0 */2 * * *'; every 90 minutes is two schedules, '0 */3 * * *' and '30 1/3 * * *'"},
    [HOUR] = {"hour", 0, 23, 24, true, NULL, "every other day of the month is '0 0 */2 * *'"},
    [DAY] = {"day", 1, 31, 31, false, NULL, "every other month is '0 0 1 */2 *'"},
    [MONTH] = {"month", 1, 12, 12, true, names_of_months, "the longest interval is a year, '0 0 1 1 *'"},
    [WEEKDAY] = {"weekday", 0, 7, 7, true, names_of_days, "twice a month is '0 0 1,15 * *'"},
};

static const struct {
    const char *name, *means;
} short_forms[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"},
    {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"},
};

struct range {
    int  first, last;
    long step;
};

/* Reads a number or a name, which may be abbreviated, and advances *at. Returns -1 if it is invalid. */
static int read_value(const struct field *f, const char **at)
{
    size_t letters = 0;
    char  *end;
    long   value;

    while (isalpha((unsigned char)(*at)[letters]))
        letters++;
    for (int i = 0; f->names && letters >= NAME_LETTERS_MIN && i < f->cycle; i++)
        if (strncasecmp(*at, f->names[i], letters) == 0) {
            *at += letters;
            return f->least + i;
        }
    if (!isdigit((unsigned char)**at))
        return -1;
    value = strtol(*at, &end, 10);
    *at = end;
    return value >= f->least && value <= f->most ? (int)value : -1;
}

/* Quartz and Kubernetes accept a question mark for a star. */
static bool is_star(char c) { return c == '*' || c == '?'; }

/* Reads a star, N or N-M, with an optional /STEP, and advances *at. */
static bool read_range(const struct field *f, const char **at, struct range *out)
{
    *out = (struct range){f->least, f->most, 1};
    if (is_star(**at)) {
        ++*at;
    } else {
        out->first = read_value(f, at);
        if (**at == '-') {
            ++*at;
            out->last = read_value(f, at);
        } else if (**at != '/') {
            out->last = out->first;
        }
    }
    if (**at == '/') {
        char *end;

        if (!isdigit((unsigned char)*++*at))
            return false;
        out->step = strtol(*at, &end, 10);
        *at = end;
    }
    return out->first >= 0 && out->last >= 0 && out->step >= 1;
}

static int length_of(const struct field *f, const struct range *r)
{
    return r->last - r->first + 1 + (r->last < r->first ? f->cycle : 0);
}

static uint64_t bits_of(const struct field *f, const struct range *r)
{
    uint64_t bits = 0;

    for (int i = 0; i < length_of(f, r); i++)
        if (i % r->step == 0)
            bits |= UINT64_C(1) << (f->least + (r->first - f->least + i) % f->cycle);
    return bits;
}

/* A step larger than its range selects only the first value. That gives the intended interval only if the step equals
 * the field's cycle. */
static enum err check_step(const struct field *f, const struct range *r, struct fault *why)
{
    if (r->step > f->cycle)
        return fault_set(why, ERR_PARAM, "cron has the step %ld in its %s, which restarts after %d: %s", r->step,
                         f->name, f->cycle, f->long_step_hint);
    if (r->step > length_of(f, r) && r->step != f->cycle)
        return fault_set(why, ERR_PARAM,
                         "cron has the step %ld in the range %d-%d of its %s, which matches only %d: write %d, "
                         "or a wider range",
                         r->step, r->first, r->last, f->name, r->first, r->first);
    return ERR_OK;
}

static enum err read_field(const struct field *f, const char *text, bool checks_steps, uint64_t *bits,
                           struct fault *why)
{
    const char  *at = text;
    int          len = (int)strcspn(text, BLANKS);
    struct range r;

    for (*bits = 0; read_range(f, &at, &r); at++) {
        if (r.last < r.first && !f->wraps)
            return fault_set(why, ERR_PARAM, "cron has the range %d-%d in its %s: write %d-%d, or %d-%d,%d-%d", r.first,
                             r.last, f->name, r.last, r.first, r.first, f->most, f->least, r.last);
        if (checks_steps && check_step(f, &r, why))
            return ERR_PARAM;
        *bits |= bits_of(f, &r);
        if (at == text + len)
            return ERR_OK;
        if (*at != ',')
            break;
    }
    return fault_set(why, ERR_PARAM, "cron has '%.*s' as its %s: use %d to %d, such as *, */2, 1-5 or 1,3",
                     len < 60 ? len : 60, text, f->name, f->least, f->most);
}

static const char *skip_blanks(const char *at) { return at + strspn(at, BLANKS); }

static const char *long_form(const char *text)
{
    size_t len = strcspn(text, BLANKS);

    for (size_t i = 0; !*skip_blanks(text + len) && i < sizeof short_forms / sizeof *short_forms; i++)
        if (len == strlen(short_forms[i].name) && strncasecmp(text, short_forms[i].name, len) == 0)
            return short_forms[i].means;
    return text;
}

static enum err split_fields(const char *text, const char *starts[FIELD_COUNT], struct fault *why)
{
    const char *at = long_form(skip_blanks(text));
    size_t      count = 0;

    if (strncmp(at, "TZ=", 3) == 0 || strncmp(at, "CRON_TZ=", 8) == 0)
        return fault_set(why, ERR_PARAM, "cron begins with a time zone: give that as the member \"zone\"");
    for (; *at && count < FIELD_COUNT; at = skip_blanks(at + strcspn(at, BLANKS)))
        starts[count++] = at;
    if (count < FIELD_COUNT)
        return fault_set(why, ERR_PARAM, "cron is '%.60s'; it needs minute, hour, day, month and weekday: 0 6 * * 1-5",
                         text);
    if (*at)
        return fault_set(why, ERR_PARAM, "cron has more than five fields: '%.60s'; leave out seconds, year and command",
                         text);
    return ERR_OK;
}

/* Whether the minutes are written as an interval (0-59/10) rather than as fixed times (0,30). */
static bool is_interval(const char *minutes, uint64_t bits)
{
    return (bits & (bits - 1)) != 0 && strcspn(minutes, "*?/-") < strcspn(minutes, BLANKS);
}

/* A list of days begins with a star and an oversized step on purpose: then both the day and the weekday must match. */
static bool accepts_any_step(size_t field, const char *text)
{
    return (field == DAY || field == WEEKDAY) && strcspn(text, ",") < strcspn(text, BLANKS);
}

static enum err read_expression(const char *text, bool checks_steps, struct cron *out, struct fault *why)
{
    uint64_t *const bits[FIELD_COUNT] = {&out->minutes, &out->hours, &out->days, &out->months, &out->weekdays};
    const char     *starts[FIELD_COUNT] = {"", "", "", "", ""};
    enum err        e = split_fields(text, starts, why);

    for (size_t i = 0; i < FIELD_COUNT && !e; i++)
        e = read_field(&fields[i], starts[i], checks_steps && !accepts_any_step(i, starts[i]), bits[i], why);
    if (e)
        return e;
    out->is_interval = is_star(*starts[HOUR]) || out->hours == ALL_HOURS || is_interval(starts[MINUTE], out->minutes);
    out->any_day = is_star(*starts[DAY]);
    out->any_weekday = is_star(*starts[WEEKDAY]);
    return ERR_OK;
}

enum err cron_read(const char *text, struct cron *out, struct fault *why)
{
    return read_expression(text, false, out, why);
}

enum err cron_check(const char *text, struct fault *why)
{
    struct cron unused;

    return read_expression(text, true, &unused, why);
}

static bool has(uint64_t bits, int value) { return bits >> value & 1; }

static bool matches_day(const struct cron *c, const struct tm *t)
{
    bool day = has(c->days, t->tm_mday), weekday = has(c->weekdays, t->tm_wday);

    return has(c->months, t->tm_mon + 1) && (c->any_day || c->any_weekday ? day && weekday : day || weekday);
}

static struct tm broken_down(int64_t local_s)
{
    time_t    time = local_s;
    struct tm t;

    gmtime_r(&time, &t);
    return t;
}

static bool matches(const struct cron *c, int64_t local_s)
{
    struct tm t = broken_down(local_s);

    return matches_day(c, &t) && has(c->hours, t.tm_hour) && has(c->minutes, t.tm_min);
}

/* Returns the first matching minute at or after local_s, in local time, or -1. */
static int64_t next_local(const struct cron *c, int64_t local_s)
{
    int64_t until = local_s + YEARS_MAX * INT64_C(366) * 86400;

    while (local_s < until) {
        struct tm t = broken_down(local_s);

        if (!matches_day(c, &t))
            local_s += 86400 - (t.tm_hour * 3600 + t.tm_min * 60);
        else if (!has(c->hours, t.tm_hour))
            local_s += 3600 - t.tm_min * 60;
        else if (!has(c->minutes, t.tm_min))
            local_s += 60;
        else
            return local_s;
    }
    return -1;
}

int64_t cron_next(const struct cron *c, const struct zone *z, int64_t after_s)
{
    int64_t minute = after_s - after_s % 60 + 60, local = next_local(c, zone_to_local(z, after_s) / 60 * 60 + 60);
    int64_t next;

    while (local >= 0 && zone_to_utc(z, local) <= after_s) /* a repeated time was due at its first occurrence */
        local = next_local(c, local + 60);
    next = local < 0 ? -1 : zone_to_utc(z, local);
    for (int64_t t = minute; c->is_interval && t < after_s + CHANGE_MAX_S && (next < 0 || t < next); t += 60)
        if (matches(c, zone_to_local(z, t)))
            return t;
    return next;
}
