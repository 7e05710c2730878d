/* SPDX-License-Identifier: Apache-2.0 */
/* contact.h - since when this worker has reached its servers without a break.
 *
 * What has cut this worker off may have cut off others, which return a little later. So each claim carries the contact,
 * and claim.lua gives silent owners time to report.
 */
#ifndef MILLRACE_CONTACT_H
#define MILLRACE_CONTACT_H

#include "worker/worker.h"

#define CONTACT_GAP_MS 3000 /* a longer pause is a break; the shortest lease */

void contact_on_beat(struct worker *w, int64_t store_ms); /* the store has taken a heartbeat at this time */
void contact_on_store_lost(struct worker *w);
void contact_on_broker_up(struct worker *w);

#endif
