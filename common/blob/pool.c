/* SPDX-License-Identifier: Apache-2.0 */
/* pool.c - work on the loop's thread pool that a closing store can wait for.
 *
 * libuv tells the end of work through the loop alone, and a store closes
 * without turning the loop: each job has a semaphore that its run posts. What
 * has ended by a closing is freed when the loop gets to it.
 *
 * A long job waits in a queue, first come, first served, and each queue runs a limited number at a time. The queues are
 * independent, so that no number of uploads holds up a download or a small result. A job that is to be repeated
 * waits in its queue for its time, and does not count as running.
 *
 * Only jobs that wait for the disk run on libuv's pool. The others have threads of their own: most of their time is
 * latency, and a silent server must not occupy the pool, where cached blobs are opened and names are looked up. Such a
 * thread keeps its connections until it has been idle for some seconds, and then ends. */
#include <assert.h>
#include <stdlib.h>

#include "common/blob/blob_impl.h"
#include "common/clock.h"
#include "common/log.h"

#define REPEAT_MS 1000

static const int running_max[QUEUE_COUNT] = {
    [QUEUE_DISK] = 2, /* of the pool's 4 threads */
    [QUEUE_DOWNLOADS] = 16,
    [QUEUE_SHORT] = 16,
    [QUEUE_UPLOADS] = 16,
    /* A gateway closes a request that is too slow, so on a slow link many uploads at once would fail again and again. */
    [QUEUE_REPEATED_UPLOADS] = 2,
};

struct s3_threads *pool_threads_new(uv_loop_t *loop)
{
    int count = 0;

    for (int queue = QUEUE_DISK + 1; queue < QUEUE_COUNT; queue++)
        count += running_max[queue];
    return s3_threads_new(loop, count);
}

enum err closing_fault(struct fault *why) { return fault_set(why, ERR_IO, "the blob store is closing"); }

static void run_job(struct pool_job *job)
{
    job->run(job);
    uv_sem_post(&job->has_run);
}

static void on_pool(uv_work_t *work) { run_job((struct pool_job *)work); }
static void on_thread(struct s3_task *task) { run_job((struct pool_job *)task); }

static void unlink_job(struct pool_job *job)
{
    if (job->prev)
        job->prev->next = job->next;
    else
        job->store->jobs = job->next;
    if (job->next)
        job->next->prev = job->prev;
    job->next = job->prev = NULL;
}

static void stop_waiting(struct pool_job *job)
{
    struct pool_queue *q = &job->store->queues[job->queue];
    struct pool_job  **at = &q->first, *before = NULL;

    for (; *at != job; at = &before->later)
        before = *at;
    *at = job->later;
    if (q->last == job)
        q->last = before;
}

static void job_free(struct pool_job *job)
{
    uv_sem_destroy(&job->has_run);
    free(job);
}

static void after_run(struct pool_job *job);

/* Only a closing store cancels. */
static void after_pool(uv_work_t *work, int status)
{
    (void)status;
    after_run((struct pool_job *)work);
}

static void after_thread(struct s3_task *task) { after_run((struct pool_job *)task); }

static void begin(struct pool_job *job)
{
    struct blob_store *b = job->store;
    int                rc = 0;

    if (job->is_long && job->queue != QUEUE_DISK) {
        job->task.run = on_thread;
        job->task.end = after_thread;
        s3_threads_start(b->transfers, &job->task);
    } else {
        rc = uv_queue_work(b->loop, &job->work, on_pool, after_pool);
    }
    assert(!rc);
    (void)rc;
}

static void wait_in_line(struct blob_store *b, struct pool_job *job)
{
    struct pool_queue *q = &b->queues[job->queue];

    job->is_waiting = true;
    job->later = NULL;
    if (q->first)
        q->last->later = job;
    else
        q->first = job;
    q->last = job;
}

static struct pool_job *find_due(const struct pool_queue *q, int64_t now_ms)
{
    struct pool_job *job = q->first;

    while (job && job->due_ms > now_ms)
        job = job->later;
    return job;
}

static void begin_waiting(struct blob_store *b, enum queue_id queue)
{
    struct pool_queue *q = &b->queues[queue];
    int64_t            now_ms = mono_ms();
    struct pool_job   *job;

    if (atomic_load(&b->is_closing))
        return;
    while (q->running < running_max[queue] && (job = find_due(q, now_ms))) {
        stop_waiting(job);
        job->is_waiting = false;
        job->due_ms = 0;
        q->running++;
        begin(job);
    }
}

bool pool_tick(struct blob_store *b)
{
    bool has_more = false;

    for (enum queue_id queue = 0; queue < QUEUE_COUNT; queue++) {
        begin_waiting(b, queue);
        for (const struct pool_job *job = b->queues[queue].first; job && !has_more; job = job->later)
            has_more = job->due_ms;
    }
    return has_more;
}

static void link_job(struct blob_store *b, struct pool_job *job)
{
    job->prev = NULL;
    job->next = b->jobs;
    if (job->next)
        job->next->prev = job;
    b->jobs = job;
}

static void run_again(struct pool_job *job, enum queue_id queue, int64_t due_ms)
{
    job->is_long = true;
    job->queue = queue;
    job->due_ms = due_ms;
}

void pool_move(struct pool_job *job, enum queue_id queue) { run_again(job, queue, mono_ms()); }

bool pool_repeat(struct pool_job *job, enum queue_id queue, const struct fault *why)
{
    struct blob_store *b = job->store;
    int64_t            now_ms = mono_ms();

    if (!job->failing_ms && b->patience_ms > 0)
        log_event(EVENT_BLOBS_AWAY, LOG_INT("repeated_for_ms", b->patience_ms), LOG_TEXT("reason", why->detail));
    if (!job->failing_ms)
        job->failing_ms = now_ms;
    if (b->excused_ms && *b->excused_ms > job->failing_ms)
        job->failing_ms = *b->excused_ms;
    if (now_ms - job->failing_ms >= b->patience_ms)
        return false;
    run_again(job, queue, now_ms + REPEAT_MS);
    return true;
}

/* It has run, and waits for the time of the next one. */
static void rest(struct blob_store *b, struct pool_job *job)
{
    uv_sem_wait(&job->has_run); /* posted long ago */
    link_job(b, job);
    wait_in_line(b, job);
    begin_waiting(b, job->queue);
    tender_wake(b);
}

static void after_run(struct pool_job *job)
{
    struct blob_store *b = job->store;

    if (b) {
        unlink_job(job);
        if (job->is_long) {
            b->queues[job->queue].running--;
            begin_waiting(b, job->queue);
        }
        job->end(job, atomic_load(&b->is_closing), true);
        if (job->due_ms) {
            rest(b, job);
            return;
        }
    }
    job_free(job);
}

static void prepare(struct blob_store *b, struct pool_job *job, void (*run)(struct pool_job *job),
                    void (*end)(struct pool_job *job, bool is_closing, bool has_begun))
{
    int rc;

    job->store = b;
    job->run = run;
    job->end = end;
    link_job(b, job);
    rc = uv_sem_init(&job->has_run, 0);
    assert(!rc);
    (void)rc;
}

void pool_start(struct blob_store *b, struct pool_job *job, void (*run)(struct pool_job *job),
                void (*end)(struct pool_job *job, bool is_closing, bool has_begun))
{
    prepare(b, job, run, end);
    begin(job);
}

void pool_enqueue(struct blob_store *b, enum queue_id queue, struct pool_job *job, void (*run)(struct pool_job *job),
                  void (*end)(struct pool_job *job, bool is_closing, bool has_begun))
{
    prepare(b, job, run, end);
    job->is_long = true;
    job->queue = queue;
    job->queued_ms = mono_ms();
    wait_in_line(b, job);
    begin_waiting(b, queue);
}

void pool_start_long(struct blob_store *b, struct pool_job *job, void (*run)(struct pool_job *job),
                     void (*end)(struct pool_job *job, bool is_closing, bool has_begun))
{
    pool_enqueue(b, b->transfers ? QUEUE_UPLOADS : QUEUE_DISK, job, run, end);
}

/* ---- discarded files ------------------------------------------------------------------ */

struct discarding {
    struct pool_job job;
    struct draft    file;
};

static void discard_run(struct pool_job *job)
{
    struct discarding *g = (struct discarding *)job;

    draft_drop(&job->store->dir, &g->file);
}

static void discard_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    (void)is_closing;
    if (!has_begun)
        discard_run(job);
}

void discard(struct blob_store *b, struct draft *f)
{
    struct discarding *g;

    if (f->fd >= 0)
        draft_unname(&b->dir, f);
    if (f->fd < 0 && !f->path[0])
        return;
    g = xcalloc(1, sizeof *g);
    g->file = *f;
    *f = (struct draft){.fd = -1};
    pool_enqueue(b, QUEUE_DISK, &g->job, discard_run, discard_end);
}

/* ---- close ------------------------------------------------------------------------------ */

void pool_close(struct blob_store *b)
{
    struct pool_job *job;

    atomic_store(&b->is_closing, true); /* whatever runs long looks at it now and then */
    s3_threads_stop(b->calls);
    s3_threads_stop(b->transfers);
    while ((job = b->jobs)) {
        bool is_waiting = job->is_waiting;
        bool has_begun = !is_waiting && uv_cancel((uv_req_t *)&job->work) != 0;

        if (has_begun)
            uv_sem_wait(&job->has_run);
        if (is_waiting)
            stop_waiting(job);
        unlink_job(job);
        job->end(job, true, has_begun);
        job->store = NULL;
        if (is_waiting)
            job_free(job); /* the loop knows nothing of it */
    }
}
