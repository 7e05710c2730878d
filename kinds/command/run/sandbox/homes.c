/* SPDX-License-Identifier: Apache-2.0 */
/* homes.c - knows a home from HOME, from /etc/passwd, or by its files. It asks no name service, which could hang. */
#include "kinds/command/run/sandbox/homes.h"

#include <fnmatch.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/paths.h"

static const char *const known_names[] = {"/",         "/home", "*/.local", "*/.local/share", "*/.local/state",
                                          "*/.config", NULL};
static const char *const below_home[] = {"", ".local", ".local/share", ".local/state", ".config", NULL};
static const char *const signs_of_home[] = {".bash_history", ".bash_profile", ".bashrc", ".local",
                                            ".profile",      ".ssh",          ".zshrc",  NULL};

static bool has_known_name(const char *folder)
{
    for (const char *const *pattern = known_names; *pattern; pattern++)
        if (!fnmatch(*pattern, folder, 0))
            return true;
    return false;
}

static bool has_sign_of_home(const char *folder)
{
    char path[2 * PATH_MAX];

    for (const char *const *name = signs_of_home; *name; name++) {
        snprintf(path, sizeof path, "%s/%s", folder, *name);
        if (!access(path, F_OK))
            return true;
    }
    return false;
}

/* folder: a real path. Each part of a home may be a link to another disk, and a home may be mounted twice. */
static bool has_part_of(const char *home, const char *folder)
{
    char path[2 * PATH_MAX], real[PATH_MAX];

    for (const char *const *name = below_home; *name; name++) {
        snprintf(path, sizeof path, "%s/%s", home, *name);
        if (realpath(path, real) && paths_is_within(folder, real))
            return true;
    }
    return paths_are_same_file(home, folder);
}

/* Resolves only the likely homes, since each may be mounted on demand. */
static bool has_listed_home(const char *folder, const char *real, uid_t owner)
{
    FILE *file = fopen("/etc/passwd", "re");
    uid_t self = geteuid();
    bool  is_found = false;

    if (!file)
        return false;
    /* cppcheck-suppress fgetpwentCalled ; the executor has one thread */
    for (const struct passwd *user; !is_found && (user = fgetpwent(file));)
        if (user->pw_uid == owner || user->pw_uid == self || paths_is_within(folder, user->pw_dir) ||
            paths_is_within(real, user->pw_dir))
            is_found = *user->pw_dir == '/' && has_part_of(user->pw_dir, real);
    fclose(file);
    return is_found;
}

bool homes_are_within(const char *folder)
{
    const char *own = getenv("HOME");
    char        real[PATH_MAX];
    struct stat s;

    if (!realpath(folder, real) || paths_is_within("/usr", real) || stat(real, &s) || !S_ISDIR(s.st_mode))
        return false;
    return has_known_name(folder) || has_known_name(real) || has_sign_of_home(real) ||
           (own && *own == '/' && has_part_of(own, real)) || has_listed_home(folder, real, s.st_uid);
}
