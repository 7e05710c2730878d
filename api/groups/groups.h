/* SPDX-License-Identifier: Apache-2.0 */
/* groups.h - groups that clients make of their jobs:
 * POST /groups, GET /groups/ID[?wait=S], GET /groups/ID/ends, POST /groups/ID/close,
 * DELETE /groups/ID. A member comes in by any submitting call with ?group=ID. */
#ifndef MILLRACE_GROUPS_H
#define MILLRACE_GROUPS_H

#include "api/gateway.h"

extern const struct handler group_post_handler, group_get_handler, group_ends_handler;
extern const struct handler group_close_handler, group_delete_handler;

#define GROUP_NAME_BYTES 200 /* of the name of a group, without a NUL */

/* Appends a group as clients see it; says that there is none. */
void        group_to_json(const char *prefix, const char *id, const struct store_group *group, struct buf *out);
const char *group_state_name(const struct store_group *group);
void        answer_no_group(struct request *r, const char *id);

#endif
