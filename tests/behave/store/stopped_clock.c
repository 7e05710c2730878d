/* SPDX-License-Identifier: Apache-2.0 */
/* stopped_clock.c - an LD_PRELOAD library that stops the clock by which the ring ages. While $STOPPED_CLOCK is a
 * symbolic link, uv_now does not pass the milliseconds in its target. Timers go on: libuv reads the loop's field. */
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

uint64_t uv_now(const uv_loop_t *loop)
{
    const char *link = getenv("STOPPED_CLOCK");
    char        target[32] = "";
    uint64_t    stop_ms = UINT64_MAX;

    if (link && readlink(link, target, sizeof target - 1) > 0)
        stop_ms = strtoull(target, NULL, 10);
    return loop->time < stop_ms ? loop->time : stop_ms;
}
