/* SPDX-License-Identifier: Apache-2.0 */
/* space.h - handles a disk that is too full for a result or for packages. */
#ifndef MILLRACE_SPACE_H
#define MILLRACE_SPACE_H

#include "worker/worker.h"

bool      space_is_short(const struct slot *s); /* true if RECLAIM has to come before RUN */
enum step space_after_failure(struct slot *s);  /* after s->fault: RECLAIM or PAUSE for a full disk, else FAIL */
enum step space_reclaim(struct slot *s);

/* Whether s->fault points to a disk of this host, rather than to the fleet's store of blobs. Call it while the attempt
 * has its files. */
bool space_blames_host(const struct slot *s);

#endif
