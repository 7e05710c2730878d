/* SPDX-License-Identifier: Apache-2.0 */
/* group_json.h - a group as JSON, for responses and callbacks. */
#ifndef MILLRACE_GROUP_JSON_H
#define MILLRACE_GROUP_JSON_H

struct buf;
struct gateway;
struct store_group;

/* Returns "open", "closed" or "ended"; static. */
const char *group_state_name(const struct store_group *group);

/* Appends the group as GET /groups/ID returns it. prefix: the path prefix of its links (request_prefix). */
void group_to_json(const struct gateway *gw, const char *prefix, const char *id, const struct store_group *group,
                   struct buf *out);

#endif
