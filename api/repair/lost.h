/* SPDX-License-Identifier: Apache-2.0 */
/* lost.h - the service that republishes or fails jobs whose message is lost. */
#ifndef MILLRACE_REPAIR_LOST_H
#define MILLRACE_REPAIR_LOST_H

struct gateway;

void losses_start(struct gateway *gw);
void losses_stop(struct gateway *gw);

#endif
