/* SPDX-License-Identifier: Apache-2.0 */
/* move.h - moves the message of a long job out of its work queue, so that the broker can truncate that queue's log. */
#ifndef MILLRACE_MOVE_H
#define MILLRACE_MOVE_H

#include "worker/worker.h"

void move_tick(struct worker *w);

/* The broker's events for the channel with the role RUNNING. taken: NULL if the queue was empty. */
void move_on_got(struct worker *w, struct delivery *taken);
void move_on_channel_lost(struct worker *w);

#endif
