/* SPDX-License-Identifier: Apache-2.0 */
/* early_clock.c - an LD_PRELOAD library that sets the wall clock EARLY_S seconds back. */
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define EARLY_S (3L * 86400)

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    int failed = (int)syscall(SYS_clock_gettime, clock_id, tp);

    if (!failed && (clock_id == CLOCK_REALTIME || clock_id == CLOCK_REALTIME_COARSE))
        tp->tv_sec -= EARLY_S;
    return failed;
}

int gettimeofday(struct timeval *tv, void *tz)
{
    int failed = (int)syscall(SYS_gettimeofday, tv, tz);

    tv->tv_sec -= EARLY_S;
    return failed;
}

time_t time(time_t *timer)
{
    struct timespec now = {0};

    clock_gettime(CLOCK_REALTIME, &now);
    if (timer)
        *timer = now.tv_sec;
    return now.tv_sec;
}
