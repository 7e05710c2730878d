/* SPDX-License-Identifier: Apache-2.0 */
/* groups.h - the handlers that read, close and cancel a group. */
#ifndef MILLRACE_GROUPS_H
#define MILLRACE_GROUPS_H

#include "api/http/http.h"

extern const struct handler group_get_handler, group_ends_handler;
extern const struct handler group_close_handler, group_delete_handler;

#endif
