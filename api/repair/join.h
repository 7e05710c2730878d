/* SPDX-License-Identifier: Apache-2.0 */
/* join.h - joins the results of many jobs in one blob: the input of a job with result_of, if a message cannot hold it.
 */
#ifndef MILLRACE_REPAIR_JOIN_H
#define MILLRACE_REPAIR_JOIN_H

#include "api/gateway.h"

struct joiner *joiner_new(struct gateway *gw);
void           joiner_kick(struct joiner *j); /* there may be results to join */
void           joiner_stop(struct joiner *j); /* after the store has closed, before the blobs stop; accepts NULL */

#endif
