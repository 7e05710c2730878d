/* SPDX-License-Identifier: Apache-2.0 */
/* groups.h - the handlers that create, read, close and cancel a group. */
#ifndef MILLRACE_GROUPS_H
#define MILLRACE_GROUPS_H

#define GROUP_NAME_BYTES 200 /* the longest name of a group, without the NUL */

extern const struct handler group_post_handler, group_get_handler, group_ends_handler;
extern const struct handler group_close_handler, group_delete_handler;

#endif
