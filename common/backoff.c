/* SPDX-License-Identifier: Apache-2.0 */
/* backoff.c - exponential backoff with jitter. */
#include "common/backoff.h"

#include <sys/random.h>

#define BASE_MS INT64_C(50)
#define DOUBLINGS_MAX 16

int64_t backoff_ms(int failures, int64_t cap_ms)
{
    int64_t  doubled = BASE_MS << (failures < DOUBLINGS_MAX ? failures : DOUBLINGS_MAX);
    int64_t  most = doubled < cap_ms ? doubled : cap_ms;
    uint16_t dice;

    return getrandom(&dice, sizeof dice, GRND_NONBLOCK) == sizeof dice ? most - most / 2 * dice / UINT16_MAX : most;
}
