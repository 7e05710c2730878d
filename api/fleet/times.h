/* SPDX-License-Identifier: Apache-2.0 */
/* times.h - GET /history/times: histograms of the wait and run times in a recent period. */
#ifndef MILLRACE_FLEET_TIMES_H
#define MILLRACE_FLEET_TIMES_H

extern const struct handler times_handler;

#endif
