/* SPDX-License-Identifier: Apache-2.0 */
/* group_name.c - reads the groups of a name, newest first, until one is the caller's. */
#include "api/auth/group_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"

#define CHUNK 10 /* groups of that name per store call */

struct search {
    const struct gateway *gw;
    char                 *sender, *name; /* owned */
    group_name_fn        *fn;
    void                 *ctx;
    char                  common[JOB_ID_BYTES]; /* the newest group without a sender so far, or "" */
};

/* A gateway without keys knows only the senders of programs. A caller without a key may use all groups there. */
static bool is_own(const struct search *s, const struct store_group *group)
{
    if (!s->gw->auth)
        return !*s->sender || !strcmp(group->sender, s->sender);
    if (*s->sender)
        return owned_id_is_of(s->sender, group->id);
    return !*group->sender && !*owned_id_name(s->gw->auth, group->id);
}

/* The gateway refused the very first job of such a group, so it must not hide the results of an earlier one. */
static bool is_false_start(const struct store_group *group)
{
    return group->size && !group->accepted && group->state == GROUP_ENDED;
}

static void finish(struct search *s, enum store_answer answer, const char *id)
{
    s->fn(s->ctx, answer, id);
    free(s->sender);
    free(s->name);
    free(s);
}

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct search *s = ctx;
    size_t         i = 0;

    for (; i < reply->group_count && (!is_own(s, &reply->groups[i]) || is_false_start(&reply->groups[i])); i++)
        if (!s->gw->auth && !*s->common && !*reply->groups[i].sender && !is_false_start(&reply->groups[i]))
            snprintf(s->common, sizeof s->common, "%s", reply->groups[i].id);
    if (reply->answer != STORE_OK)
        finish(s, STORE_DOWN, NULL);
    else if (i < reply->group_count)
        finish(s, STORE_OK, reply->groups[i].id);
    else if (reply->has_more)
        store_group_list(store_held(s->gw->store), s->name, CHUNK, reply->position, reply->last_id, on_listed, s);
    else
        finish(s, *s->common ? STORE_OK : STORE_GONE, s->common);
}

void group_name_find(const struct gateway *gw, const struct caller *c, const char *name, group_name_fn *fn, void *ctx)
{
    struct search *s;

    if (!*name || strlen(name) > GROUP_NAME_BYTES) {
        fn(ctx, STORE_GONE, NULL);
        return;
    }
    s = xmalloc(sizeof *s);
    *s = (struct search){gw, xstrdup(c->name ? c->name : ""), xstrdup(name), fn, ctx, ""};
    store_group_list(store_held(gw->store), s->name, CHUNK, 0, "", on_listed, s);
}

static void on_found(void *ctx, enum store_answer answer, const char *id)
{
    struct request *r = ctx;
    struct fault    why;

    if (answer == STORE_OK) {
        request_replace(r, access_names_group(r) ? NULL : "group", id);
    } else if (answer != STORE_GONE) {
        answer_store_error(r, answer);
    } else if (access_names_group(r)) {
        bool sees_others = request_gateway(r)->auth && !access_sole_sender(request_caller(r));

        fault_set(&why, ERR_NO_GROUP, NO_GROUP_NAMED "%s", request_segment(r),
                  sees_others ? "; for another sender's group, give the id that `millrace group ls` shows" : "");
        request_fail_why(r, &why);
    }
    request_release(r);
}

/* A submit looks up its own names, because it may have several (api/submit/group_names.c). */
static bool has_filter(const struct request *r)
{
    return request_route(r)->access == ACCESS_LIST || request_route(r)->access == ACCESS_BULK;
}

void group_name_resolve(struct request *r)
{
    const char *name = access_names_group(r) ? request_segment(r) : has_filter(r) ? request_query(r, "group") : NULL;
    char        id[JOB_ID_BYTES];

    if (!name || !*name || query_id(name, id))
        return;
    request_hold(r);
    group_name_find(request_gateway(r), request_caller(r), name, on_found, r);
}
