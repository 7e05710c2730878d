/* SPDX-License-Identifier: Apache-2.0 */
/* local_users.c - compares a connection's uid with the gateway's, and looks up the members of the group. */
#include "api/auth/local_users.h"

#include <grp.h>
#include <pwd.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

#include "api/gateway.h"
#include "api/http/http.h"
#include "common/buf.h"
#include "common/clock.h"

#define MEMBERSHIP_MS 2000 /* a lookup may go to a directory server and blocks the loop, so its answer is kept */

struct membership {
    uid_t   uid;
    bool    is_member;
    int64_t until_ms; /* mono */
};

struct local_users {
    uid_t             own;
    gid_t             group;
    struct membership known[64]; /* by uid, modulo their number */
};

enum err local_users_open(struct gateway *gw, struct fault *why)
{
    const char         *name = gw->settings.admin_group;
    const struct group *group;

    if (gw->auth || gw->settings.insecure)
        return ERR_OK;
    /* cppcheck-suppress getgrnamCalled ; only the loop's thread looks up groups */
    group = *name ? getgrnam(name) : nullptr;
    if (*name && !group)
        return fault_set(why, ERR_CONFIG, "MILLRACE_ADMIN_GROUP is %s, but there is no such group: create it", name);
    gw->local_users = xcalloc(1, sizeof *gw->local_users);
    gw->local_users->own = geteuid();
    gw->local_users->group = group ? group->gr_gid : 0;
    return ERR_OK;
}

void local_users_free(struct gateway *gw) { free(gw->local_users); }

/* By the user database, not by the groups of the calling process: a new member need not log in again. */
static bool look_up_member(uid_t uid, gid_t group)
{
    /* cppcheck-suppress getpwuidCalled ; only the loop's thread looks up users */
    const struct passwd *user = getpwuid(uid);
    int                  count = user ? (int)sysconf(_SC_NGROUPS_MAX) : 0;
    gid_t               *groups = xmalloc((size_t)(count + 1) * sizeof *groups);
    bool                 is_found = false;

    if (user && getgrouplist(user->pw_name, user->pw_gid, groups, &count) >= 0)
        for (int i = 0; i < count; i++)
            is_found |= groups[i] == group;
    free(groups);
    return is_found;
}

static bool is_member(struct local_users *users, uid_t uid)
{
    struct membership *known = &users->known[uid % countof(users->known)];

    if (known->uid != uid || mono_ms() >= known->until_ms) {
        bool is_found = look_up_member(uid, users->group);

        *known = (struct membership){uid, is_found, mono_ms() + MEMBERSHIP_MS};
    }
    return known->is_member;
}

enum err local_users_check(const struct request *r, struct fault *why)
{
    struct local_users *users = request_gateway(r)->local_users;
    const char         *group = request_gateway(r)->settings.admin_group;
    uid_t               uid = request_uid(r);

    if (!users || uid == users->own || uid == 0)
        return ERR_OK;
    if (uid == NO_UID)
        return fault_set(why, ERR_KEY,
                         "this gateway admits only its own user, and the kernel does not tell whose connection this "
                         "is. Give the gateway keys with MILLRACE_API_KEY_FILE, or MILLRACE_INSECURE=1 if everyone who "
                         "can reach it may be an admin");
    if (!*group)
        return fault_set(why, ERR_KEY,
                         "this fleet belongs to another user of this machine, who can let you in with `millrace up "
                         "--share` and `millrace invite NAME`, or with MILLRACE_API_KEY_FILE");
    if (is_member(users, uid))
        return ERR_OK;
    return fault_set(
        why, ERR_KEY,
        "this gateway has no key file, and admits only root and the group %s. To join it: sudo usermod -aG "
        "%s \"$USER\"",
        group, group);
}
