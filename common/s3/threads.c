/* SPDX-License-Identifier: Apache-2.0 */
/* threads.c - a thread pool that grows on demand, and shrinks when it is idle. */
#include "common/s3/threads.h"

#include <stdbool.h>
#include <stdlib.h>

#include "common/buf.h"

#define IDLE_NS 5000000000u

struct queue {
    struct s3_task *first, *last;
    int             count;
};

struct thread {
    struct s3_threads *all;
    uv_thread_t        id;
    enum { UNUSED, SERVING, EXITED } state; /* EXITED: the loop has yet to join it */
    struct s3_task *task;                   /* NULL while it is idle */
};

struct s3_threads {
    uv_async_t     has_ended;
    int            limit;
    int            unended; /* tasks; they keep the loop alive */
    struct thread *threads;
    uv_mutex_t     lock; /* guards the fields below, and each thread's state and task */
    uv_cond_t      has_work, has_changed;
    struct queue   waiting, ended;
    int            serving, busy;
    bool           has_exited, is_stopped, is_abandoned;
};

static void push(struct queue *q, struct s3_task *task)
{
    task->next = NULL;
    *(q->count++ ? &q->last->next : &q->first) = task;
    q->last = task;
}

static struct s3_task *pop(struct queue *q)
{
    struct s3_task *task = q->first;

    q->first = task->next;
    q->count--;
    return task;
}

/* With the lock held. */
static void notify(struct s3_threads *t)
{
    uv_cond_signal(&t->has_changed);
    if (!t->is_abandoned)
        uv_async_send(&t->has_ended);
}

static void serve(void *arg)
{
    struct thread     *self = arg;
    struct s3_threads *t = self->all;
    uint64_t           end_ns = uv_hrtime() + IDLE_NS;

    uv_mutex_lock(&t->lock);
    while (t->waiting.count || !t->is_stopped) {
        if (!t->waiting.count) {
            uint64_t now_ns = uv_hrtime();

            if (now_ns >= end_ns)
                break;
            (void)uv_cond_timedwait(&t->has_work, &t->lock, end_ns - now_ns);
            continue;
        }
        self->task = pop(&t->waiting);
        t->busy++;
        uv_mutex_unlock(&t->lock);
        self->task->run(self->task);
        if (!self->task->is_periodic)
            end_ns = uv_hrtime() + IDLE_NS;
        uv_mutex_lock(&t->lock);
        t->busy--;
        push(&t->ended, self->task);
        self->task = NULL;
        notify(t);
    }
    self->state = EXITED;
    t->serving--;
    t->has_exited = true;
    notify(t);
    uv_mutex_unlock(&t->lock);
}

/* With the lock held, which such a thread needs no more. */
static void join_exited(struct s3_threads *t)
{
    for (int i = 0; t->has_exited && i < t->limit; i++)
        if (t->threads[i].state == EXITED) {
            uv_thread_join(&t->threads[i].id);
            t->threads[i].state = UNUSED;
        }
    t->has_exited = false;
}

static void end_tasks(uv_async_t *handle)
{
    struct s3_threads *t = (struct s3_threads *)handle;
    struct queue       ended;

    uv_mutex_lock(&t->lock);
    join_exited(t);
    ended = t->ended;
    t->ended = (struct queue){0};
    uv_mutex_unlock(&t->lock);
    while (ended.count) {
        struct s3_task *task = pop(&ended);

        if (!--t->unended)
            uv_unref((uv_handle_t *)handle);
        task->end(task);
    }
}

struct s3_threads *s3_threads_new(uv_loop_t *loop, int limit)
{
    struct s3_threads *t = xcalloc(1, sizeof *t);

    t->limit = limit;
    t->threads = xcalloc((size_t)limit, sizeof *t->threads);
    if (uv_mutex_init(&t->lock) || uv_cond_init(&t->has_work) || uv_cond_init(&t->has_changed) ||
        uv_async_init(loop, &t->has_ended, end_tasks))
        abort(); /* out of memory */
    uv_unref((uv_handle_t *)&t->has_ended);
    return t;
}

/* If the system refuses another thread, those that exist do the work. */
static void add_thread(struct s3_threads *t)
{
    struct thread *thread = t->threads;

    join_exited(t);
    while (thread->state != UNUSED)
        thread++;
    thread->all = t;
    if (uv_thread_create(&thread->id, serve, thread) == 0) {
        thread->state = SERVING;
        t->serving++;
    } else if (!t->serving) {
        abort();
    }
}

void s3_threads_start(struct s3_threads *t, struct s3_task *task)
{
    atomic_init(&task->is_cancelled, t->is_stopped);
    if (t->is_stopped) {
        task->run(task);
        task->end(task);
        return;
    }
    t->unended++;
    uv_ref((uv_handle_t *)&t->has_ended);
    uv_mutex_lock(&t->lock);
    push(&t->waiting, task);
    if (t->busy + t->waiting.count > t->serving && t->serving < t->limit)
        add_thread(t);
    uv_cond_signal(&t->has_work);
    uv_mutex_unlock(&t->lock);
}

bool s3_threads_wait(struct s3_threads *t, int64_t timeout_ms)
{
    bool has_ended;

    uv_mutex_lock(&t->lock);
    while (!t->ended.count && !uv_cond_timedwait(&t->has_changed, &t->lock, (uint64_t)timeout_ms * 1000000))
        ;
    has_ended = t->ended.count;
    uv_mutex_unlock(&t->lock);
    end_tasks(&t->has_ended);
    return has_ended;
}

void s3_threads_abandon(struct s3_threads *t)
{
    uv_mutex_lock(&t->lock);
    t->is_abandoned = true;
    uv_mutex_unlock(&t->lock);
    uv_close((uv_handle_t *)&t->has_ended, NULL);
}

void s3_threads_stop(struct s3_threads *t)
{
    if (!t || t->is_stopped)
        return;
    uv_mutex_lock(&t->lock);
    t->is_stopped = true;
    for (struct s3_task *task = t->waiting.first; task; task = task->next)
        atomic_store(&task->is_cancelled, true);
    for (int i = 0; i < t->limit; i++)
        if (t->threads[i].task)
            atomic_store(&t->threads[i].task->is_cancelled, true);
    uv_cond_broadcast(&t->has_work);
    while (t->serving)
        uv_cond_wait(&t->has_changed, &t->lock);
    uv_mutex_unlock(&t->lock);
    end_tasks(&t->has_ended);
}

static void on_closed(uv_handle_t *handle)
{
    struct s3_threads *t = (struct s3_threads *)handle;

    uv_cond_destroy(&t->has_work);
    uv_cond_destroy(&t->has_changed);
    uv_mutex_destroy(&t->lock);
    free(t->threads);
    free(t);
}

void s3_threads_free(struct s3_threads *t)
{
    if (!t)
        return;
    s3_threads_stop(t);
    uv_close((uv_handle_t *)&t->has_ended, on_closed);
}
