/* SPDX-License-Identifier: Apache-2.0 */
/* causes.h - adds up the causes of failed jobs over the steps of a count. */
#ifndef MILLRACE_CAUSES_H
#define MILLRACE_CAUSES_H

#include <jansson.h>

/* sums: an object, empty at first. step: the array `causes` of counts.lua, whose jobs are older than those so far. */
void causes_add(json_t *sums, const json_t *step);

/* Returns an owned array of the most frequent causes, as in GET /jobs/counts. */
json_t *causes_most_frequent(json_t *sums);

/* The same after merging causes that differ only in numbers. */
json_t *causes_summarize(json_t *sums);

#endif
