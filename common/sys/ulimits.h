/* SPDX-License-Identifier: Apache-2.0 */
/* ulimits.h - the limits that a run in place takes from its client. Only these: a login node sets others low. */
#ifndef MILLRACE_ULIMITS_H
#define MILLRACE_ULIMITS_H

#include <stdint.h>

struct ulimits {
    int64_t stack_bytes, open_files; /* soft limits; -1: unlimited, 0: not known */
};

struct ulimits ulimits_read(void);

/* Gives them to this process, as far as its hard limits allow. */
void ulimits_apply(struct ulimits limits);

#endif
