/* SPDX-License-Identifier: Apache-2.0 */
/* local_users.h - who may use a gateway without a key file: its own user, root, and the members of
 * MILLRACE_ADMIN_GROUP. Such a gateway listens on loopback, so the kernel knows the user behind each connection. */
#ifndef MILLRACE_LOCAL_USERS_H
#define MILLRACE_LOCAL_USERS_H

#include "common/err.h"

struct gateway;
struct request;

/* After the keys are read. Leaves gw->local_users NULL if keys or MILLRACE_INSECURE decide instead. ERR_CONFIG: the
 * group does not exist. */
enum err local_users_open(struct gateway *gw, struct fault *why) MUST_CHECK;
void     local_users_free(struct gateway *gw);

/* ERR_KEY if the gateway goes by local users and the request is from none of those. why may be NULL. */
enum err local_users_check(const struct request *r, struct fault *why) MUST_CHECK;

#endif
