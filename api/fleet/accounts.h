/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.h - each sender's usage, for GET /accounts and for /metrics. */
#ifndef MILLRACE_FLEET_ACCOUNTS_H
#define MILLRACE_FLEET_ACCOUNTS_H

struct buf;
struct store_reply;

extern const struct handler accounts_handler;

/* Appends a reply of store_accounts as Prometheus metrics. */
void accounts_put_metrics(const struct store_reply *reply, struct buf *out);

#endif
