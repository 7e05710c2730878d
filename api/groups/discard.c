/* SPDX-License-Identifier: Apache-2.0 */
/* discard.c - deletes the results of some of a group's jobs, or marks them as fetched. */
#include "api/groups/discard.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"

#define IDS_MAX 100

/* text: ids with commas between them, or NULL. */
static enum err read_ids(const char *text, char ids[IDS_MAX][JOB_ID_BYTES], size_t *count, struct fault *why)
{
    if (!text)
        return fault_set(why, ERR_PARAM, "ids is missing; it takes the ids of jobs, with commas between them");
    for (*count = 0; *text; ++*count) {
        size_t len = strcspn(text, ",");
        char   id[JOB_ID_BYTES + 1];

        if (*count == IDS_MAX)
            return fault_set(why, ERR_PARAM, "ids has more than %d ids; send the others in another call", IDS_MAX);
        snprintf(id, sizeof id, "%.*s", (int)len, text);
        if (!query_id(id, ids[*count]))
            return fault_set(why, ERR_PARAM, "ids has '%s'; the id of a job is a UUID", id);
        text += len + (text[len] == ',');
    }
    return ERR_OK;
}

static void on_discarded(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;

    if (reply->answer == STORE_OK)
        request_answer_empty(r, 204);
    else if (reply->answer == STORE_GONE)
        answer_no_group(r, request_segment(r));
    else
        answer_store_error(r, reply->answer);
}

static void discard_end(struct request *r)
{
    char                 ids[IDS_MAX][JOB_ID_BYTES];
    struct store_discard what = {.sender = access_sole_sender(request_caller(r)), .ids = *ids};
    int64_t              is_fetched;
    struct fault         why;

    if (query_only(r, &why) || query_number(r, "fetched", &is_fetched, &why) ||
        read_ids(request_query(r, "ids"), ids, &what.count, &why)) {
        request_fail_why(r, &why);
        return;
    }
    what.is_fetched = is_fetched;
    store_group_discard(store_held(request_gateway(r)->store), request_segment(r), &what, on_discarded, r);
}

const struct handler group_discard_handler = {NULL, NULL, discard_end, NULL};
