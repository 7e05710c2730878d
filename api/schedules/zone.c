/* SPDX-License-Identifier: Apache-2.0 */
/* zone.c - see the header. */
#include "api/schedules/zone.h"

#include <glib.h>
#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/library.h"

struct zone {
    GTimeZone *of; /* NULL: UTC */
};

/* Its functions, less the prefix g_time_zone_. */
static struct functions {
    GTimeZone *(*new_identifier)(const char *name);
    void (*unref)(GTimeZone *of);
    gint (*find_interval)(GTimeZone *of, GTimeType type, gint64 time);
    gint (*adjust_time)(GTimeZone *of, GTimeType type, gint64 *time);
    gint32 (*get_offset)(GTimeZone *of, gint interval);
} glib;

#define FUNCTION(name)                                                                                                 \
    {                                                                                                                  \
        "g_time_zone_" #name, offsetof(struct functions, name)                                                         \
    }

static enum err load(struct fault *why)
{
    const struct library_function functions[] = {FUNCTION(unref), FUNCTION(find_interval), FUNCTION(adjust_time),
                                                 FUNCTION(get_offset), FUNCTION(new_identifier)};

    if (glib.new_identifier)
        return ERR_OK;
    return library_load("libglib-2.0.so.0", "a time zone", functions, sizeof functions / sizeof *functions, &glib, why);
}

enum err zone_find(const char *name, struct zone **out, struct fault *why)
{
    GTimeZone *of = NULL;
    enum err   e = strcmp(name, "UTC") == 0 ? ERR_OK : load(why);

    if (!e && strcmp(name, "UTC") != 0) {
        of = *name && *name != ':' && *name != '/' && !strstr(name, "..") ? glib.new_identifier(name) : NULL;
        if (!of)
            e = fault_set(why, ERR_PARAM, "there is no time zone '%.60s'; one is Europe/Berlin", name);
    }
    if (e)
        return e;
    *out = xcalloc(1, sizeof **out);
    (*out)->of = of;
    return ERR_OK;
}

static bool is_in_database(const char *name)
{
    const char *folder = getenv("TZDIR"); /* where GLib looks */
    char        path[PATH_MAX];

    return snprintf(path, sizeof path, "%s/%s", folder ? folder : "/usr/share/zoneinfo", name) < (int)sizeof path &&
           access(path, F_OK) == 0;
}

enum err zone_check(const char *name, struct fault *why)
{
    if (strcmp(name, "UTC") == 0 || strcmp(name, "Z") == 0 || *name == '+' || *name == '-' || is_in_database(name))
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "there is no time zone '%.60s'; one is Europe/Berlin, and two hours ahead of UTC is +02:00", name);
}

void zone_free(struct zone *z)
{
    if (z && z->of)
        glib.unref(z->of);
    free(z);
}

int64_t zone_to_local(const struct zone *z, int64_t utc_s)
{
    return z->of ? utc_s + glib.get_offset(z->of, glib.find_interval(z->of, G_TIME_TYPE_UNIVERSAL, utc_s)) : utc_s;
}

int64_t zone_to_utc(const struct zone *z, int64_t local_s)
{
    gint64  time = local_s;
    gint    interval;
    int64_t utc, before;

    if (!z->of)
        return local_s;
    interval = glib.adjust_time(z->of, G_TIME_TYPE_STANDARD, &time);
    utc = time - glib.get_offset(z->of, interval);
    if (interval == 0)
        return utc;
    before = time - glib.get_offset(z->of, interval - 1);
    return glib.find_interval(z->of, G_TIME_TYPE_UNIVERSAL, before) == interval - 1 ? before : utc;
}
