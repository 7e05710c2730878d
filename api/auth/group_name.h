/* SPDX-License-Identifier: Apache-2.0 */
/* group_name.h - the name of a group stands for the caller's newest group of that name. */
#ifndef MILLRACE_GROUP_NAME_H
#define MILLRACE_GROUP_NAME_H

#include "common/store/store.h"

#define GROUP_NAME_BYTES 200 /* the longest name of a group, without the NUL */
#define NO_GROUP_NAMED "you have no group called '%.200s', or it has expired"

struct caller;
struct gateway;
struct request;

/* answer: STORE_OK with the id, STORE_GONE or STORE_DOWN. */
typedef void group_name_fn(void *ctx, enum store_answer answer, const char *id);

/* Calls fn once, perhaps at once. c and name are borrowed for the call. */
void group_name_find(const struct gateway *gw, const struct caller *c, const char *name, group_name_fn *fn, void *ctx);

/* The hook `resolve` of the HTTP server: replaces a name in the path, or in the filter `group`, with the id. So the
 * handler of a group's path always gets an id. An unknown name in the filter stays, for the handler to refuse. */
void group_name_resolve(struct request *r);

#endif
