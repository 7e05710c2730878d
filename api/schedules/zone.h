/* SPDX-License-Identifier: Apache-2.0 */
/* zone.h - time zones. A local time is the wall-clock time in seconds since 1970, as if the zone were UTC. */
#ifndef MILLRACE_ZONE_H
#define MILLRACE_ZONE_H

#include <stdint.h>

#include "common/err.h"

struct zone;

/* name: an IANA name (Europe/Berlin), an offset (+02:00) or, as stored schedules may have one, a POSIX rule.
 * ERR_PARAM: no such zone. ERR_INTERNAL: GLib is not installed. */
enum err zone_find(const char *name, struct zone **out, struct fault *why) MUST_CHECK;
void     zone_free(struct zone *z); /* accepts NULL */

/* For a new schedule: rejects POSIX rules, in which UTC+2 means two hours behind UTC. ERR_PARAM. */
enum err zone_check(const char *name, struct fault *why) MUST_CHECK;

int64_t zone_to_local(const struct zone *z, int64_t utc_s);

/* A repeated local time maps to its first occurrence, a skipped one to the end of the gap. */
int64_t zone_to_utc(const struct zone *z, int64_t local_s);

#endif
