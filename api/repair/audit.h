/* SPDX-License-Identifier: Apache-2.0 */
/* audit.h - GET /audit, which checks that every accepted job is accounted for. */
#ifndef MILLRACE_REPAIR_AUDIT_H
#define MILLRACE_REPAIR_AUDIT_H

struct gateway;

extern const struct handler audit_handler;

void audits_start(struct gateway *gw);
void audits_stop(struct gateway *gw); /* fails the pending requests */

#endif
