/* SPDX-License-Identifier: Apache-2.0 */
/* histogram.c - the bounds of both scales, and the conversion between them. */
#include "common/histogram.h"

#include <stdint.h>
#include <stdio.h>

const double histogram_coarse_bounds[] = {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1,
                                          0.25,   0.5,   1,      5,     30,   300,   3600};

const double histogram_bounds[] = {0.0005, 0.001, 0.0025, 0.005, 0.01,  0.025, 0.05,  0.1,   0.25, 0.5,  0.75, 1,
                                   1.5,    2,     3,      4,     5,     7.5,   10,    15,    20,   30,   40,   60,
                                   90,     120,   180,    240,   300,   450,   600,   900,   1200, 1800, 2700, 3600,
                                   5400,   7200,  10800,  14400, 21600, 28800, 43200, 64800, 86400};

static int find_bucket(const double *bounds, int count, double seconds)
{
    int i = 0;

    while (i < count && seconds > bounds[i])
        i++;
    return i;
}

int histogram_bucket(double seconds) { return find_bucket(histogram_bounds, HISTOGRAM_BOUNDS, seconds); }

int histogram_coarse_bucket(int bucket)
{
    if (bucket == HISTOGRAM_BOUNDS)
        return HISTOGRAM_COARSE_BOUNDS;
    return find_bucket(histogram_coarse_bounds, HISTOGRAM_COARSE_BOUNDS, histogram_bounds[bucket]);
}

/* The fine buckets of a coarse one are those from first_part(coarse) up to, but without, first_part(coarse + 1). */
static int first_part(int coarse)
{
    if (coarse > HISTOGRAM_COARSE_BOUNDS)
        return HISTOGRAM_BOUNDS + 1;
    return coarse > 0 ? histogram_bucket(histogram_coarse_bounds[coarse - 1]) + 1 : 0;
}

bool histogram_is_part(int bucket)
{
    int coarse = histogram_coarse_bucket(bucket);

    return first_part(coarse + 1) - first_part(coarse) > 1;
}

void histogram_label(int bucket, char out[HISTOGRAM_LABEL_BYTES])
{
    if (bucket < HISTOGRAM_BOUNDS)
        /* NOLINTNEXTLINE(clang-analyzer-core.CallAndMessage): it assumes that the number of a bucket overflows */
        (void)snprintf(out, HISTOGRAM_LABEL_BYTES, "%g", histogram_bounds[bucket]);
    else
        (void)snprintf(out, HISTOGRAM_LABEL_BYTES, "+Inf");
}

/* Returns the share of a coarse bucket's width that lies below the upper bound of one of its parts. */
static double share_below(int coarse, int part)
{
    double from = coarse ? histogram_coarse_bounds[coarse - 1] : 0;

    if (coarse == HISTOGRAM_COARSE_BOUNDS)
        return 1;
    return (histogram_bounds[part] - from) / (histogram_coarse_bounds[coarse] - from);
}

/* Rounds the cumulative counts, so that none of them falls when a sample is added: Prometheus would see a reset. */
static void spread(double samples, int coarse, double *fine)
{
    double placed = 0;

    for (int i = first_part(coarse); i < first_part(coarse + 1); i++) {
        double below = (double)(int64_t)(samples * share_below(coarse, i));

        fine[i] += below - placed;
        placed = below;
    }
}

struct histogram_counts histogram_read(const char *name, histogram_field_fn *field, const void *ctx)
{
    struct histogram_counts counts = {0};
    char                    fine_name[96], bucket[HISTOGRAM_LABEL_BYTES];

    (void)snprintf(fine_name, sizeof fine_name, HISTOGRAM_FINE_PREFIX "%s", name);
    for (int coarse = 0; coarse <= HISTOGRAM_COARSE_BOUNDS; coarse++) {
        double left;

        (void)snprintf(bucket, sizeof bucket, "%d", coarse);
        left = counts.coarse[coarse] = field(ctx, name, bucket);
        for (int i = first_part(coarse); i < first_part(coarse + 1); i++) {
            double stored;

            histogram_label(i, bucket);
            stored = field(ctx, fine_name, bucket);
            counts.fine[i] = stored < left ? stored : left; /* the coarse count decides if they disagree */
            left -= counts.fine[i];
        }
        spread(left, coarse, counts.fine);
    }
    return counts;
}
