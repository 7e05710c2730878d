/* SPDX-License-Identifier: Apache-2.0 */
/* join.h - the service that builds large inputs for jobs with result_of. */
#ifndef MILLRACE_REPAIR_JOIN_H
#define MILLRACE_REPAIR_JOIN_H

struct gateway;
struct joiner;

void joiner_start(struct gateway *gw);
void joiner_stop(struct gateway *gw);
void joiner_kick(struct joiner *j); /* there may be results to join */

#endif
