/* SPDX-License-Identifier: Apache-2.0 */
/* group_list.h - the handler of GET /groups. */
#ifndef MILLRACE_GROUP_LIST_H
#define MILLRACE_GROUP_LIST_H

extern const struct handler group_list_handler;

#endif
