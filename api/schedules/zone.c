/* SPDX-License-Identifier: Apache-2.0 */
/* zone.c - time zones through GLib, which is loaded on the first use of a zone other than UTC. */
#include "api/schedules/zone.h"

#include <glib.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/library.h"

struct zone {
    GTimeZone *tz; /* NULL: UTC */
};

/* GLib's functions, without the prefix g_time_zone_. */
static struct functions {
    GTimeZone *(*new_identifier)(const char *name);
    void (*unref)(GTimeZone *tz);
    gint (*find_interval)(GTimeZone *tz, GTimeType type, gint64 time);
    gint (*adjust_time)(GTimeZone *tz, GTimeType type, gint64 *time);
    gint32 (*get_offset)(GTimeZone *tz, gint interval);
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
    struct zone z = {NULL};

    if (strcmp(name, "UTC") != 0) {
        enum err e = load(why);

        if (e)
            return e;
        z.tz = *name && *name != ':' && *name != '/' && !strstr(name, "..") ? glib.new_identifier(name) : NULL;
        if (!z.tz)
            return fault_set(why, ERR_PARAM, "there is no time zone '%.60s'; use a name like Europe/Berlin", name);
    }
    *out = xmemdup(&z, sizeof z);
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
                     "there is no time zone '%.60s'; use a name like Europe/Berlin, or an offset like +02:00", name);
}

void zone_free(struct zone *z)
{
    if (z && z->tz)
        glib.unref(z->tz);
    free(z);
}

int64_t zone_to_local(const struct zone *z, int64_t utc_s)
{
    return z->tz ? utc_s + glib.get_offset(z->tz, glib.find_interval(z->tz, G_TIME_TYPE_UNIVERSAL, utc_s)) : utc_s;
}

int64_t zone_to_utc(const struct zone *z, int64_t local_s)
{
    gint64  time = local_s;
    gint    interval;
    int64_t utc, before;

    if (!z->tz)
        return local_s;
    interval = glib.adjust_time(z->tz, G_TIME_TYPE_STANDARD, &time);
    utc = time - glib.get_offset(z->tz, interval);
    if (interval == 0)
        return utc;
    before = time - glib.get_offset(z->tz, interval - 1);
    return glib.find_interval(z->tz, G_TIME_TYPE_UNIVERSAL, before) == interval - 1 ? before : utc;
}
