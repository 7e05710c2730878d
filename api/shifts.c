/* SPDX-License-Identifier: Apache-2.0 */
/* shifts.c - see the header. */
#include "api/shifts.h"

#define UNDIVIDED 8 /* so few cost gateway and store less than a second message costs the broker */
#define FADING 16   /* each message forgets one part in so many of the crowd */

/* A shift is three to five eighths of the crowd: stragglers join the next one instead of founding a third. */
size_t shifts_due(const struct shifts *s, size_t waiting)
{
    size_t crowd = s->crowd > waiting ? s->crowd : waiting, most = (crowd * 5 + 7) / 8;

    if (s->unconfirmed || (s->unanswered && waiting * 8 < crowd * 3))
        return 0;
    return waiting <= UNDIVIDED || waiting <= most ? waiting : most;
}

void shifts_left(struct shifts *s, size_t count)
{
    s->unconfirmed += count;
    s->unanswered += count;
}

void shifts_confirmed(struct shifts *s, size_t count) { s->unconfirmed -= count; }

void shifts_answered(struct shifts *s, size_t count, size_t waiting)
{
    size_t here = s->unanswered + waiting, faded = s->crowd * (FADING - 1) / FADING;

    s->crowd = here > faded ? here : faded;
    s->unanswered -= count;
}
