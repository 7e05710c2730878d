/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.h - what each owner has used: GET /accounts, and the same as metrics. A caller who sees only his own jobs
 * sees only his own account. */
#ifndef MILLRACE_FLEET_ACCOUNTS_H
#define MILLRACE_FLEET_ACCOUNTS_H

#include "api/gateway.h"

extern const struct handler accounts_handler;

/* Appends what store_accounts answered, as metrics. */
void accounts_put_metrics(const struct store_reply *reply, struct buf *out);

#endif
