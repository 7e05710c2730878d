/* SPDX-License-Identifier: Apache-2.0 */
/* group_names.c - replaces the names of groups in `group`, `after` and `result_of` with ids, one name at a time. */
#include "api/submit/group_names.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/group_name.h"
#include "api/http/query.h"

static bool is_id(const char *text, size_t len)
{
    char given[JOB_ID_BYTES] = "", id[JOB_ID_BYTES];

    memcpy(given, text, len == JOB_ID_BYTES - 1 ? len : 0);
    return query_id(given, id);
}

/* Finds the first item of `after` or `result_of` that is no id. Returns the place of that list, or NULL. */
static char **find_name(struct submit *s, size_t *at, size_t *len)
{
    static const enum job_option lists[] = {JOB_OPTION_after, JOB_OPTION_result_of};

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        char **list = &s->options.values[lists[i]];

        for (*at = 0; *list && *at < strlen(*list); *at += *len + 1) {
            *len = strcspn(*list + *at, ",");
            if (!is_id(*list + *at, *len))
                return list;
        }
    }
    return NULL;
}

static void replace_name(struct submit *s, const char *id)
{
    struct buf changed = {0};
    size_t     at = 0, len = 0;
    char     **list = s->group_name ? &s->group_name : find_name(s, &at, &len);

    if (s->group_name)
        memcpy(s->group, id, JOB_ID_BYTES);
    else
        buf_printf(&changed, "%.*s%s%s", (int)at, *list, id, *list + at + len);
    free(*list);
    *list = changed.data;
}

static void on_found(void *ctx, enum store_answer answer, const char *id)
{
    struct submit *s = ctx;
    struct fault   why;

    if (!s->fn && !s->request) { /* READ needs the request's headers */
        submit_fail(s, ERR_REQUEST, "the client has left");
    } else if (answer == STORE_OK) {
        replace_name(s, id);
        group_names_find(s);
    } else if (answer != STORE_GONE) {
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
    } else if (s->group_name) {
        submit_fail(s, fault_set(&why, ERR_NO_GROUP, NO_GROUP_NAMED, s->group_name), why.detail);
    } else {
        s->go(s, RESULTS); /* READ refuses the list */
    }
}

void group_names_find(struct submit *s)
{
    struct fault why;
    size_t       at = 0, len = 0;
    char       **list = s->group_name ? NULL : find_name(s, &at, &len);
    char        *name;

    if (!s->group_name && !list) {
        s->go(s, RESULTS);
        return;
    }
    if (submit_leave_request(s, &why)) {
        submit_fail(s, why.err, why.detail);
        return;
    }
    name = list ? xmemdup(*list + at, len) : xstrdup(s->group_name);
    group_name_find(s->gw, &s->caller, name, on_found, s);
    free(name);
}
