/* SPDX-License-Identifier: Apache-2.0 */
/* pass.c - several jobs advance together, stride by stride. Between two strides jobs come, end, or are dropped. */
#include <poll.h>

#include "worker/executor/serve.h"

struct pass {
    const struct server *server;
    struct seat {
        struct frame_job job; /* its task points into it */
        struct task      task;
        bool             is_taken;
    } seats[SEATS_MAX];
};

static void leave(const struct pass *p, struct seat *seat, enum err e)
{
    seat->is_taken = false;
    serve_answer(p->server, &seat->job, &seat->task, e);
}

static void board(struct pass *p, const struct frame_job *job, const int *fds)
{
    const struct server *x = p->server;
    struct seat         *seat = &p->seats[job->seat];
    enum err             e;

    if (seat->is_taken || job->batch || job->kind != x->pass->kind)
        serve_die(x->program, "protocol", "expected a job for a free seat");
    seat->job = *job;
    seat->task = serve_describe(x, &seat->job, fds);
    seat->is_taken = true;
    e = x->pass->begin(&seat->task);
    serve_close_files(job, fds);
    if (e)
        leave(p, seat, e);
}

/* Answers those that are over; returns how many go on. */
static int find_going(struct pass *p, struct task *tasks[SEATS_MAX])
{
    int count = 0;

    for (uint32_t i = 0; i < p->server->hello.seats; i++) {
        struct seat *seat = &p->seats[i];

        if (!seat->is_taken)
            continue;
        if (seat->task.output_len || atomic_load(&serve_seat(p->server, i)->is_dropped))
            leave(p, seat, ERR_OK);
        else
            tasks[count++] = &seat->task;
    }
    return count;
}

void pass_serve(const struct server *x, struct frame_job *job, int fds[FRAME_FDS])
{
    static struct pass p;
    struct pollfd      worker = {.fd = EXECUTOR_FD, .events = POLLIN};
    struct task       *tasks[SEATS_MAX];
    int                count;

    p.server = x;
    board(&p, job, fds);
    while ((count = find_going(&p, tasks)) > 0) {
        x->pass->stride(tasks, count);
        while (find_going(&p, tasks) > 0 && poll(&worker, 1, 0) > 0) {
            serve_receive(x, job, fds);
            board(&p, job, fds);
        }
    }
}

void pass_run_all(const struct server *x, struct task *tasks, uint32_t count)
{
    struct task *going[SEATS_MAX];
    int          left = 0;

    for (uint32_t i = 0; i < count; i++)
        if (x->pass->begin(&tasks[i]) == ERR_OK)
            going[left++] = &tasks[i];
    while (left > 0) {
        x->pass->stride(going, left);
        for (int i = left - 1; i >= 0; i--)
            if (going[i]->output_len)
                going[i] = going[--left];
    }
}
