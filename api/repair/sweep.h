/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.h - the service that removes unused blobs. It does nothing without a blob directory. */
#ifndef MILLRACE_REPAIR_SWEEP_H
#define MILLRACE_REPAIR_SWEEP_H

struct gateway;

void sweep_start(struct gateway *gw);
void sweep_stop(struct gateway *gw);

#endif
