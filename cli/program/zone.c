/* SPDX-License-Identifier: Apache-2.0 */
/* zone.c - finds the name of a zone's file. */
#include "cli/program/zone.h"

#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/locales.h"
#include "common/textfile.h"

#define ZONE_MAX (1 << 20) /* bytes */

/* Empty if the file cannot be read. */
static struct buf read_zone(const char *path)
{
    struct buf zone = {};
    int        fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd >= 0 && read_to_end(fd, ZONE_MAX, &zone))
        zone.len = 0;
    if (fd >= 0)
        close(fd);
    return zone;
}

/* Returns (owned) the last line, which has the rule for times after the last transition (RFC 8536), or NULL. */
static char *last_rule(const struct buf *zone)
{
    const char *end = zone->len ? zone->data + zone->len - 1 : NULL;
    const char *start = end && *end == '\n' ? memrchr(zone->data, '\n', zone->len - 1) : NULL;

    return start ? xmemdup(start + 1, (size_t)(end - start) - 1) : NULL;
}

/* Returns (owned) the name of the system's zone with these bytes, or NULL. */
static char *find_equal(const struct buf *zone)
{
    glob_t matches = {};
    char  *name = NULL;

    if (!glob(ZONES_FOLDER "[A-Z]*/{*,*/*}", GLOB_BRACE, NULL, &matches))
        for (char **path = matches.gl_pathv; !name && *path; path++) {
            struct buf other = read_zone(*path);

            if (other.len == zone->len && !memcmp(other.data, zone->data, zone->len) && !strstr(*path, "UTC"))
                name = xstrdup(*path + strlen(ZONES_FOLDER));
            buf_free(&other);
        }
    globfree(&matches);
    return name;
}

/* A container's mount of /etc/localtime follows the link, and so puts another zone under the name UTC. */
static char *name_of(const char *path, const struct buf *zone)
{
    char       *real = realpath(path, NULL), *name;
    const char *folder = real ? strstr(real, "/zoneinfo/") : NULL;

    name = folder && !strstr(folder, "UTC") ? xstrdup(folder + strlen("/zoneinfo/")) : find_equal(zone);
    free(real);
    return name;
}

char *zone_of_client(void)
{
    const char *given = getenv("TZ"), *path = given ? given + (*given == ':') : "/etc/localtime";
    struct buf  zone;
    char       *rule, *name;

    if (*path && *path != '/')
        return xstrdup(given);
    zone = read_zone(path);
    rule = last_rule(&zone);
    name = !zone.len || (rule && !strcmp(rule, "UTC0")) ? xstrdup("UTC") : name_of(path, &zone);
    if (!name)
        name = xstrdup(rule ? rule : path);
    free(rule);
    buf_free(&zone);
    return name;
}
