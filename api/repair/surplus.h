/* SPDX-License-Identifier: Apache-2.0 */
/* surplus.h - the service behind MILLRACE_UNFETCHED_SECONDS (docs/reference/retention.md). */
#ifndef MILLRACE_REPAIR_SURPLUS_H
#define MILLRACE_REPAIR_SURPLUS_H

struct gateway;
struct surplus;

void surplus_start(struct gateway *gw);
void surplus_stop(struct gateway *gw);
void surplus_on_store(struct surplus *s); /* the store is up, and may have lost the setting */

#endif
