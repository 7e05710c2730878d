/* SPDX-License-Identifier: Apache-2.0 */
/* linger.h - delays a bundle for up to LINGER_MS, so that more small jobs share one AMQP message.
 *
 * A message costs the servers far more than a tiny job does. Many clients submit their next job as soon as the last one
 * is accepted. If the first of these jobs were published alone, each round would take two messages. So the next bundle
 * waits for as many jobs as the last round had. With 8 jobs or fewer, it waits only for the last confirm.
 */
#ifndef MILLRACE_LINGER_H
#define MILLRACE_LINGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LINGER_MS 4

struct linger_state {
    size_t  unconfirmed; /* jobs that were sent and wait for the broker's confirm */
    size_t  unanswered;  /* jobs that were sent and wait for the broker or the store */
    size_t  expected;    /* jobs sent or waiting at the last answer; 0: too few to linger */
    int64_t until_ms;    /* when the wait for the expected jobs ends */
};

/* Returns true if the waiting jobs should be published now. now_ms is monotonic. */
bool linger_is_due(const struct linger_state *l, size_t waiting, int64_t now_ms);

/* Call these in order for each message of `count` jobs, also if the broker refuses the message. */
void linger_sent(struct linger_state *l, size_t count);
void linger_confirmed(struct linger_state *l, size_t count);
void linger_answered(struct linger_state *l, size_t count, size_t waiting, int64_t now_ms);

#endif
