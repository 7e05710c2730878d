/* SPDX-License-Identifier: Apache-2.0 */
/* faultpoint.c - kills or stops this program at the step that a test has chosen.
 *
 * The test writes "NAME NUMBER SIGNAL MICROSECONDS" into the file named by FAULT_POINT_FILE. When the program first
 * reaches that step, it removes the file and signals itself after the given delay. During the delay, a request that the
 * step began may already be in flight. */
#include "common/faultpoint.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define NAME_BYTES 32

static void signal_in(int number, long delay_us)
{
    struct sigevent   event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = number};
    struct itimerspec when = {.it_value = {delay_us / 1000000, delay_us % 1000000 * 1000}};
    timer_t           timer;

    if (delay_us <= 0 || timer_create(CLOCK_MONOTONIC, &event, &timer) || timer_settime(timer, 0, &when, NULL))
        raise(number);
}

void fault_point(const char *name, int number)
{
    const char *path = getenv("FAULT_POINT_FILE");
    FILE       *file = path ? fopen(path, "re") : NULL;
    char        chosen[NAME_BYTES], line[128] = "";
    int         step, what;
    long        delay_us;

    if (!file)
        return;
    if (fgets(line, sizeof line, file) && sscanf(line, "%31s %d %d %ld", chosen, &step, &what, &delay_us) == 4 &&
        strcmp(chosen, name) == 0 && step == number && unlink(path) == 0)
        signal_in(what, delay_us);
    fclose(file);
}
