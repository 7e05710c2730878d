/* SPDX-License-Identifier: Apache-2.0 */
/* permit.h - the guard's side of a run in place: it lasts only while the worker renews its permit.
 *
 * Each function accepts NULL, for a run that is not in place. */
#ifndef MILLRACE_COMMAND_PERMIT_H
#define MILLRACE_COMMAND_PERMIT_H

#include "common/err.h"
#include "common/job/in_place.h"
#include "common/sys/ulimits.h"

/* All borrowed. */
struct in_place {
    int                     folder; /* the client's */
    unsigned                umask;
    struct ulimits          limits;
    char *const            *variables;
    struct in_place_permit *permit;
    const char             *end_path; /* voucher_end_path of this attempt */
};

/* Call it before the program starts. Returns what permit_check does. */
enum err permit_take(const struct in_place *p, struct fault *why) MUST_CHECK;

/* The time until no process of the run may be left. */
int64_t permit_left_ms(const struct in_place *p);

/* ERR_EXECUTOR, which counts as a loss, if the run must end. why may be NULL. */
enum err permit_check(const struct in_place *p, struct fault *why);

/* The timeout for poll between two checks. */
int permit_poll_ms(const struct in_place *p);

/* Call it when no process of the run is left. is_abandoned: its worker may never report that, so other workers are
 * told. */
void permit_release(const struct in_place *p, bool is_abandoned);

#endif
