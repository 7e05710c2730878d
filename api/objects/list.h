/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - GET /objects: one page of the objects below a prefix. */
#ifndef MILLRACE_OBJECTS_LIST_H
#define MILLRACE_OBJECTS_LIST_H

extern const struct handler object_list_handler;

#endif
