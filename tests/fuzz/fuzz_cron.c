/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_cron.c - parses a cron expression, and a time zone on a second line. The expression is either rejected with a
 * reason, or its due times increase strictly. In UTC, each due time must also match the expression's fields. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "api/schedules/cron.h"
#include "common/buf.h"

#define FROM_S 1792884600 /* 2026-10-24T23:30Z, shortly before Europe's clocks go back */
#define TIMES 8

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_fields(const struct cron *c, time_t due)
{
    struct tm t;

    gmtime_r(&due, &t);
    if (t.tm_sec || !(c->minutes >> t.tm_min & c->hours >> t.tm_hour & c->months >> (t.tm_mon + 1) & 1) ||
        !((c->days >> t.tm_mday | c->weekdays >> t.tm_wday) & 1))
        abort();
}

static void check_times(const struct cron *c, const char *zone_name)
{
    struct zone *z;
    int64_t      after = FROM_S;

    if (zone_check(zone_name, NULL) || zone_find(zone_name, &z, NULL))
        return;
    for (int i = 0; i < TIMES && after >= 0; i++) {
        int64_t due = cron_next(c, z, after);

        if (due >= 0 && due <= after)
            abort();
        if (due >= 0 && strcmp(zone_name, "UTC") == 0)
            check_fields(c, due);
        after = due;
    }
    zone_free(z);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char        *text = size ? strndup((const char *)data, size) : xstrdup(""), *rest = text;
    const char  *expression = strsep(&rest, "\n"), *zone_name = strsep(&rest, "\n");
    struct cron  c;
    struct fault why = {0};

    if (cron_read(expression, &c, &why) == ERR_OK)
        check_times(&c, zone_name && *zone_name ? zone_name : "UTC");
    else if (!*why.detail || cron_check(expression, NULL) == ERR_OK)
        abort();
    free(text);
    return 0;
}
