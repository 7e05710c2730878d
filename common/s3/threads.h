/* SPDX-License-Identifier: Apache-2.0 */
/* threads.h - runs the blocking calls of s3.h and transfer.h for an event loop.
 *
 * They get threads of their own: on libuv's pool, a bucket that hangs would stall disk writes and name lookups.
 */
#ifndef MILLRACE_S3_THREADS_H
#define MILLRACE_S3_THREADS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <uv.h>

struct s3_threads;

/* The first member of the caller's own struct, which lives until `end`. */
struct s3_task {
    void (*run)(struct s3_task *task); /* on a thread; also after a cancel, when it returns soon */
    void (*end)(struct s3_task *task); /* afterwards, on the loop */
    atomic_bool     is_cancelled;      /* for struct s3_call */
    bool            is_periodic;       /* its thread still counts as idle, or it would keep its connections for ever */
    struct s3_task *next;
};

/* A thread is started when a task finds none idle, up to `limit`. Further tasks wait in order. A thread that is idle
 * for some seconds ends, which closes its connections. */
struct s3_threads *s3_threads_new(uv_loop_t *loop, int limit);

void s3_threads_start(struct s3_threads *t, struct s3_task *task);

/* Blocks until a task has run, and calls the `end` of all that have. False: none has within this time. */
bool s3_threads_wait(struct s3_threads *t, int64_t timeout_ms);

/* For a process that exits while a task hangs, in place of s3_threads_free: no more `end` is called, and nothing is
 * freed. */
void s3_threads_abandon(struct s3_threads *t);

/* Cancels all tasks, waits for them and calls their `end`. A task that is started later is cancelled at once, and ends
 * inside s3_threads_start. Accepts NULL. */
void s3_threads_stop(struct s3_threads *t);

/* Stops them if necessary. The loop must run once more. Accepts NULL. */
void s3_threads_free(struct s3_threads *t);

#endif
