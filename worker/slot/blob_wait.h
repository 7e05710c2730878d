/* SPDX-License-Identifier: Apache-2.0 */
/* blob_wait.h - what becomes of an attempt that waits for the blob directory while that hangs. */
#ifndef MILLRACE_SLOT_BLOB_WAIT_H
#define MILLRACE_SLOT_BLOB_WAIT_H

#include "worker/worker.h"

/* Whether the attempt has a file in the blob directory, or waits for one. */
bool blob_wait_is_possible(const struct slot *s);

/* For a step that would begin to wait: passes the job on. Returns the next step. */
enum step blob_wait_refuse(struct slot *s);

/* Call at each tick of an attempt. Returns true if the slot has left its step. */
bool blob_wait_tick(struct slot *s, int64_t now_ms);

#endif
