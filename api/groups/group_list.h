/* SPDX-License-Identifier: Apache-2.0 */
/* group_list.h - GET /groups?limit=&after=: the groups of all clients, or the own ones, the newest first. */
#ifndef MILLRACE_GROUPS_GROUP_LIST_H
#define MILLRACE_GROUPS_GROUP_LIST_H

#include "api/http/http.h"

extern const struct handler group_list_handler;

#endif
