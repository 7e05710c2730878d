/* SPDX-License-Identifier: Apache-2.0 */
/* refusals.h - counts the submits that fail through a fault of the fleet, as millrace_submits_refused_total.
 *
 * The counts of HTTP statuses cannot show this: a batch answers 200 and refuses its jobs line by line, and the job of a
 * schedule has no request. Errors of the sender, including its limits, are not counted. */
#ifndef MILLRACE_SUBMIT_REFUSALS_H
#define MILLRACE_SUBMIT_REFUSALS_H

#include "common/err.h"

struct gateway;
struct request;

/* Creates the usual series at 0, since Prometheus sees no increase in a series' first value. */
void refusals_init(struct gateway *gw);

/* For a job without a request of its own. err may be ERR_OK. */
void refusals_count(struct gateway *gw, enum err err);

/* The hook `fail` of http/http.h. Also counts what precedes a job, such as its upload or its group. */
void refusals_count_request(const struct request *r, enum err err);

#endif
