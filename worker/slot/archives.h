/* SPDX-License-Identifier: Apache-2.0 */
/* archives.h - a job whose program or packages are in the host's cache does not open their blobs. */
#ifndef MILLRACE_SLOT_ARCHIVES_H
#define MILLRACE_SLOT_ARCHIVES_H

#include "worker/worker.h"

/* Call before goods_fetch. Puts the lock of each entry that it finds among the goods, in place of the blob. */
void archives_take_cached(struct slot *s);

#endif
