/* SPDX-License-Identifier: Apache-2.0 */
/* create.h - POST /groups. */
#ifndef MILLRACE_GROUPS_CREATE_H
#define MILLRACE_GROUPS_CREATE_H

#include "api/auth/group_name.h"
#include "api/http/http.h"

#define GROUP_DESCRIPTION_BYTES 1000

extern const struct handler group_post_handler;

#endif
