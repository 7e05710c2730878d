/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.h - saves a program's state folder as a blob, from which the next attempt resumes. */
#ifndef MILLRACE_SLOT_CHECKPOINT_H
#define MILLRACE_SLOT_CHECKPOINT_H

#include "worker/worker.h"

/* The name of the latest checkpoint, borrowed from the lease; "" if there is none. */
const char *checkpoints_blob(const struct slot *s);

void checkpoints_begin(struct slot *s); /* just before the executor gets the job */
void checkpoints_tick(struct slot *s, int64_t now_ms);
void checkpoints_on_outage(struct slot *s, int64_t lost_ms);                /* that time is not a checkpoint's cost */
bool checkpoints_create(struct slot *s);                                    /* child_give_file follows, unless false */
void checkpoints_refuse(struct slot *s, const struct fault *why);           /* the executor no longer waits for that */
void checkpoints_on_written(struct slot *s, const struct frame_kept *kept); /* see child_events.kept */
bool checkpoints_is_sealing(const struct slot *s);    /* STEP_CONCLUDE is entered again after the seal */
bool checkpoints_use_directory(const struct slot *s); /* one is being written or sealed */
bool checkpoints_is_sealed(const struct slot *s);     /* the last one that was started is durable */
void checkpoints_on_renew(struct slot *s);            /* the lease is being sent with the latest name */
void checkpoints_on_stored(struct slot *s);           /* the store has that name: deletes the blob before it */
void checkpoints_delete(struct slot *s);              /* the job has ended */
void checkpoints_end(struct slot *s);                 /* the attempt has ended; idempotent */

#endif
