/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.h - removes blobs that nobody needs: those that the store knows to be spent within seconds, and such that are
 * older than their time to live and that no job needs. Where the directory lacks its reserve, fetched results go too.
 */
#ifndef MILLRACE_REPAIR_SWEEP_H
#define MILLRACE_REPAIR_SWEEP_H

#include "api/gateway.h"

struct sweep *sweep_new(struct gateway *gw);
void          sweep_stop(struct sweep *s); /* accepts NULL */

#endif
