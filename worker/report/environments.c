/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - runs each interpreter once to get its versions and platform, which clients need
 * before they send a program. */
#include "worker/report/environments.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "common/buf.h"
#include "common/str.h"
#include "kinds/command/spec/language.h"

#define ANSWER_MAX (64 << 10) /* bytes of what an interpreter prints */
#define NICE 10               /* jobs have priority */

struct query {
    uv_process_t          process;
    uv_pipe_t             out, errors;
    struct environments  *all;
    const struct command *environment;
    struct buf            answer, error_text;
    struct buf            platform_name;
    struct store_versions found[2]; /* versions and platform; their texts are owned, and NULL until known */
    int                   open;     /* handles: two pipes and the process */
};

struct environments {
    struct worker *worker;
    size_t         count;
    struct query  *queries; /* owned */
};

/* ---- the store ---- */

static void on_stored(void *ctx, const struct store_reply *reply) { (void)ctx, (void)reply; }

void environments_report(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++)
        if (all->queries[i].found->versions && w->store && store_is_up(w->store))
            store_environments(w->store, all->queries[i].found, 2, on_stored, w);
}

/* ---- one interpreter ---- */

static void conclude(struct query *q)
{
    json_t *doc = json_loadb(q->answer.data ? q->answer.data : "", q->answer.len, 0, NULL);
    json_t *versions = json_object_get(doc, "versions"), *platform = json_object_get(doc, "platform");

    if (json_is_object(versions) && json_is_object(platform)) {
        buf_printf(&q->platform_name, "%s" PLATFORM_SUFFIX, q->environment->name);
        q->found[0] = (struct store_versions){q->environment->name, json_dumps(versions, JSON_COMPACT)};
        q->found[1] = (struct store_versions){q->platform_name.data, json_dumps(platform, JSON_COMPACT)};
        environments_report(q->all->worker);
    } else {
        buf_append(&q->error_text, "", 1);
        log_event(EVENT_ENVIRONMENT_BROKEN, LOG_TEXT("environment", q->environment->name),
                  LOG_TEXT("path", q->environment->argv[0]), LOG_TEXT("reason", q->error_text.data));
    }
    json_decref(doc);
}

static void on_closed(uv_handle_t *handle)
{
    struct query *q = handle->data;

    if (--q->open == 0 && q->all->worker->phase != PHASE_ENDED)
        conclude(q);
}

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *buffer)
{
    (void)handle;
    *buffer = uv_buf_init(xmalloc(wanted), (unsigned)wanted);
}

static void on_read(uv_stream_t *stream, ssize_t got, const uv_buf_t *bytes)
{
    struct query *q = stream->data;
    struct buf   *out = stream == (uv_stream_t *)&q->out ? &q->answer : &q->error_text;

    if (got > 0 && out->len < ANSWER_MAX)
        buf_append(out, bytes->base, (size_t)got);
    free(bytes->base);
    if (got < 0)
        uv_close((uv_handle_t *)stream, on_closed);
}

static void on_exited(uv_process_t *process, int64_t status, int signal)
{
    (void)status, (void)signal;
    uv_close((uv_handle_t *)process, on_closed);
}

/* Returns an owned array of borrowed strings: the interpreter, its script and the modules. */
static char **make_arguments(const struct command *e, const struct language *language)
{
    char **all = xcalloc(strings_count(e->modules) + 4, sizeof *all);

    all[0] = e->argv[0];
    all[1] = (char *)language->option;
    all[2] = (char *)language->probe;
    for (size_t i = 0; i < strings_count(e->modules); i++)
        all[3 + i] = e->modules[i];
    return all;
}

/* Likewise, the variables that the environment's programs get. */
static char **make_variables(const struct command *e)
{
    char **all = xcalloc(strings_count(e->environment) + 3, sizeof *all);

    all[0] = "PATH=/usr/local/bin:/usr/bin:/bin";
    all[1] = "OPENBLAS_NUM_THREADS=1";
    for (size_t i = 0; i < strings_count(e->environment); i++)
        all[2 + i] = e->environment[i];
    return all;
}

static void start_query(struct query *q, const struct language *language)
{
    const struct command *e = q->environment;
    uv_loop_t            *loop = q->all->worker->loop;
    uv_stdio_container_t  stdio[3] = {
         {.flags = UV_IGNORE},
         {.flags = UV_CREATE_PIPE | UV_WRITABLE_PIPE, .data.stream = (uv_stream_t *)&q->out},
         {.flags = UV_CREATE_PIPE | UV_WRITABLE_PIPE, .data.stream = (uv_stream_t *)&q->errors}};
    uv_process_options_t options = {.file = e->argv[0],
                                    .args = make_arguments(e, language),
                                    .env = make_variables(e),
                                    .stdio = stdio,
                                    .stdio_count = 3,
                                    .exit_cb = on_exited};
    int                  rc;

    uv_pipe_init(loop, &q->out, 0);
    uv_pipe_init(loop, &q->errors, 0);
    q->process.data = q->out.data = q->errors.data = q;
    q->open = 3;
    rc = uv_spawn(loop, &q->process, &options);
    free(options.args);
    free(options.env);
    if (rc) {
        buf_text(&q->error_text, uv_strerror(rc));
        uv_close((uv_handle_t *)&q->process, on_closed);
        uv_close((uv_handle_t *)&q->out, on_closed);
        uv_close((uv_handle_t *)&q->errors, on_closed);
        return;
    }
    setpriority(PRIO_PROCESS, (id_t)q->process.pid, NICE);
    uv_read_start((uv_stream_t *)&q->out, on_alloc, on_read);
    uv_read_start((uv_stream_t *)&q->errors, on_alloc, on_read);
}

/* ---- setup ---- */

void environments_open(struct worker *w)
{
    const struct commands *list = w->lists[LIST_OF_ENVIRONMENTS];
    const struct command  *c;
    struct environments   *all;
    size_t                 count = 0;

    if (!list)
        return;
    for (size_t at = 0; commands_next(list, &at);)
        count++;
    w->environments = all = xcalloc(1, sizeof *all);
    all->worker = w;
    all->count = count;
    all->queries = xcalloc(count, sizeof *all->queries);
    for (size_t at = 0; (c = commands_next(list, &at));) {
        const struct language *language = language_of(c->argv[0]);

        all->queries[at - 1].all = all;
        all->queries[at - 1].environment = c;
        if (language)
            start_query(&all->queries[at - 1], language);
    }
}

void environments_close(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++)
        if (all->queries[i].open && uv_is_active((uv_handle_t *)&all->queries[i].process))
            uv_process_kill(&all->queries[i].process, SIGKILL);
}

void environments_free(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++) {
        buf_free(&all->queries[i].answer);
        buf_free(&all->queries[i].error_text);
        buf_free(&all->queries[i].platform_name);
        free((char *)all->queries[i].found[0].versions);
        free((char *)all->queries[i].found[1].versions);
    }
    if (all)
        free(all->queries);
    free(all);
    w->environments = NULL;
}

bool environments_has_child(const struct worker *w, pid_t pid)
{
    const struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++)
        if (all->queries[i].process.pid == pid && uv_is_active((const uv_handle_t *)&all->queries[i].process))
            return true;
    return false;
}
