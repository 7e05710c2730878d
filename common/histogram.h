/* SPDX-License-Identifier: Apache-2.0 */
/* histogram.h - the buckets in which durations are counted, and their names in beats and in Redis.
 *
 * There are two scales. The buckets of the coarse one are stored by number, and so must never
 * change. The fine one has all coarse bounds and adds others: from 0.5 s to a day, a bound is at most 1.5 times the one
 * before it, which limits the error of a quantile to that factor.
 *
 *   NAME|NUMBER        the samples of a coarse bucket. NAME is wait:KIND or run:KIND
 *   fine:NAME|BOUND    those of them that a worker has also counted in a fine bucket, if that is only a part of it
 *
 * Arrays of counts have one element more than there are bounds, and are not cumulative. */
#ifndef MILLRACE_HISTOGRAM_H
#define MILLRACE_HISTOGRAM_H

#include <stdbool.h>

#define HISTOGRAM_COARSE_BOUNDS 15
#define HISTOGRAM_BOUNDS 45
#define HISTOGRAM_FINE_PREFIX "fine:"
#define HISTOGRAM_LABEL_BYTES 16

/* Inclusive upper bounds in seconds, ascending. */
extern const double histogram_coarse_bounds[HISTOGRAM_COARSE_BOUNDS];
extern const double histogram_bounds[HISTOGRAM_BOUNDS];

/* Returns the fine bucket of a duration: 0 to HISTOGRAM_BOUNDS. */
int histogram_bucket(double seconds);

/* Returns the coarse bucket that contains this fine one. */
int histogram_coarse_bucket(int bucket);

/* True if the fine bucket is smaller than its coarse one. */
bool histogram_is_part(int bucket);

/* Writes the upper bound of a fine bucket as the label `le` and the field's BOUND have it: "0.75", "+Inf". */
void histogram_label(int bucket, char out[HISTOGRAM_LABEL_BYTES]);

struct histogram_counts {
    double coarse[HISTOGRAM_COARSE_BOUNDS + 1];
    double fine[HISTOGRAM_BOUNDS + 1];
};

/* Returns the value of the stored field NAME|BUCKET, or 0 if there is none. */
typedef double histogram_field_fn(const void *ctx, const char *name, const char *bucket);

/* Reads a stored histogram. Both scales have all samples. Those without a fine count, as from release 0.4.0, are spread
 * evenly over their coarse bucket, which is what Prometheus assumes of it too. Beyond the last coarse bound they go
 * into the next fine bucket. */
struct histogram_counts histogram_read(const char *name, histogram_field_fn *field, const void *ctx);

#endif
