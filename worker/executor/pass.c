/* SPDX-License-Identifier: Apache-2.0 */
/* pass.c - a SIMD pass: jobs advance together on one core. Between strides, jobs join, finish or are dropped. */
#include <poll.h>

#include "worker/executor/serve.h"

struct pass {
    const struct server *server;
    struct position {
        struct frame_job job; /* task points into this frame */
        struct task      task;
        bool             is_used;
    } positions[POSITIONS_MAX];
};

static void finish_job(const struct pass *p, struct position *position, enum err e)
{
    position->is_used = false;
    serve_answer(p->server, &position->job, &position->task, e);
}

static void join_pass(struct pass *p, const struct frame_job *job, const int *fds)
{
    const struct server *x = p->server;
    struct position     *position = &p->positions[job->position];
    enum err             e;

    if (position->is_used || job->batch || job->kind != x->pass->kind)
        serve_die(x->program, "protocol", "expected a job for a free position");
    position->job = *job;
    position->task = serve_describe(x, &position->job, fds);
    position->is_used = true;
    e = x->pass->begin(&position->task);
    serve_close_files(job, fds);
    if (e)
        finish_job(p, position, e);
}

/* Reports finished and dropped jobs to the worker. Fills `tasks` with the others and returns their number. */
static int collect_running(struct pass *p, struct task *tasks[POSITIONS_MAX])
{
    int count = 0;

    for (uint32_t i = 0; i < p->server->hello.positions; i++) {
        struct position *position = &p->positions[i];

        if (!position->is_used)
            continue;
        if (position->task.output_len || atomic_load(&serve_position(p->server, i)->is_dropped))
            finish_job(p, position, ERR_OK);
        else
            tasks[count++] = &position->task;
    }
    return count;
}

void pass_serve(const struct server *x, struct frame_job *job, int fds[FRAME_FDS])
{
    static struct pass p;
    struct pollfd      worker = {.fd = EXECUTOR_FD, .events = POLLIN};
    struct task       *tasks[POSITIONS_MAX];
    int                count;

    p.server = x;
    join_pass(&p, job, fds);
    while ((count = collect_running(&p, tasks)) > 0) {
        x->pass->stride(tasks, count);
        while (collect_running(&p, tasks) > 0 && poll(&worker, 1, 0) > 0) {
            serve_receive(x, job, fds);
            join_pass(&p, job, fds);
        }
    }
}

void pass_run_all(const struct server *x, struct task *tasks, uint32_t count)
{
    struct task *running[POSITIONS_MAX];
    int          left = 0;

    for (uint32_t i = 0; i < count; i++)
        if (x->pass->begin(&tasks[i]) == ERR_OK)
            running[left++] = &tasks[i];
    while (left > 0) {
        x->pass->stride(running, left);
        for (int i = left - 1; i >= 0; i--)
            if (running[i]->output_len)
                running[i] = running[--left];
    }
}
