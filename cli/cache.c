/* SPDX-License-Identifier: Apache-2.0 */
/* cache.c - reads and writes small JSON files. One that was written in part does not parse. */
#include "cli/cache.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"

/* Owned; NULL without a home. */
static char *path_of(const char *folder, const char *name)
{
    const char *cache = getenv("XDG_CACHE_HOME"), *home = getenv("HOME");

    if (cache && *cache == '/')
        return xprintf("%s/millrace/%s/%s.json", cache, folder, name);
    return home && *home ? xprintf("%s/.cache/millrace/%s/%s.json", home, folder, name) : NULL;
}

json_t *cache_load(const char *folder, const char *name)
{
    char   *path = path_of(folder, name);
    json_t *value = path ? json_load_file(path, 0, NULL) : NULL;

    free(path);
    return value;
}

void cache_store(const char *folder, const char *name, const json_t *value)
{
    char *path = path_of(folder, name);

    if (!path)
        return;
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    (void)(value ? json_dump_file(value, path, JSON_COMPACT) : unlink(path));
    free(path);
}
