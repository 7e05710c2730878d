/* SPDX-License-Identifier: Apache-2.0 */
/* backoff.h - the wait before a program connects to a server again. */
#ifndef MILLRACE_BACKOFF_H
#define MILLRACE_BACKOFF_H

#include <stdint.h>

/* Returns 50 ms, doubled for each earlier failure, but at most cap_ms. Up to half of that is left out at random, so
 * that the programs of a fleet do not all return at once. */
int64_t backoff_ms(int failures, int64_t cap_ms);

#endif
