/* SPDX-License-Identifier: Apache-2.0 */
/* amount.h - counts, sizes and durations as people write them: the one parser for parameters, flags and settings.
 *
 *   number     90   60.0   .5   1e9        never negative. A bare number is in the parameter's own unit
 *   size       1G   1Gi   1GB   1.5 GiB    B, K, M, G, T, in any case. All count in powers of 1024
 *   duration   500ms   5m   1h30m   2 days ms, s, m, h, d, or their names, in lower case and the largest first
 *
 * `millrace place` follows Kubernetes instead, where 1G is 10^9 (cli/place/quantity.h).
 */
#ifndef MILLRACE_AMOUNT_H
#define MILLRACE_AMOUNT_H

#include <stdbool.h>
#include <stdint.h>

enum unit { UNIT_COUNT, UNIT_BYTES, UNIT_MIB, UNIT_MS, UNIT_SECONDS, UNIT_HOURS };

/* Returns the unit named "bytes", "MiB", "ms", "seconds" or "hours". Any other name is a count. */
enum unit unit_named(const char *name);

/* Parses a whole number of units. A size with a suffix is rounded up, since 1.1G is not a whole number of bytes.
 * Returns false if the text is malformed, leaves any other fraction, or exceeds INT64_MAX. */
bool amount_read(const char *text, enum unit unit, int64_t *out);

/* Parses a duration that may have a fraction, to the nanosecond. Saturates at about 10^27 seconds. */
bool amount_read_seconds(const char *text, double *out);

struct amount_text {
    char text[160];
};

/* Formats value with the largest suffix that keeps it whole: "16M", "90s", "2h". amount_read accepts the result. */
struct amount_text amount_format(int64_t value, enum unit unit);

/* Describes the valid values for an error message: "a size from 16M to 4G (..)", "a whole number from 1 to 100". */
struct amount_text amount_expected(enum unit unit, int64_t min, int64_t max);
struct amount_text amount_expected_seconds(double min, double max);

/* Parses "A-B", the range of a job array: plain digits without leading zeros, with A <= B <= ARRAY_MAX. */
bool amount_read_range(const char *text, int64_t *from, int64_t *to);
#define ARRAY_MAX 1000000000

#endif
