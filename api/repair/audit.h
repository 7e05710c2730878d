/* SPDX-License-Identifier: Apache-2.0 */
/* audit.h - GET /audit: whether every accepted job is accounted for. */
#ifndef MILLRACE_REPAIR_AUDIT_H
#define MILLRACE_REPAIR_AUDIT_H

#include "api/gateway.h"

extern const struct handler audit_handler;

struct audits *audits_new(struct gateway *gw);
void           audits_stop(struct audits *a); /* all who wait are answered, the store calls nobody back; accepts NULL */

#endif
