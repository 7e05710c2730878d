/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - watches the programs in the operator's lists, and probes interpreters for their versions and
 * modules.
 *
 * An interpreter is probed at the start, when its file or its modules change, when a job's error points to it, and
 * repeatedly while it is broken. */
#include "worker/environments.h"

#include <errno.h>
#include <fcntl.h>
#include <gnu/libc-version.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/member.h"
#include "common/str.h"
#include "common/sys/executable.h"
#include "kinds/command/spec/language.h"

#define ERROR_MAX 200 /* bytes of an error in the offer */
#define NICE 10       /* jobs have priority */
#define CHECK_MS 5000
#define PAUSE_PROBES 20 /* the pause between the probes of a broken environment, in their own durations */

struct query {
    pid_t                  pid; /* of the interpreter until it is reaped; else 0 */
    uv_pipe_t              out, errors;
    struct environments   *all;
    const struct command  *environment;
    const struct language *language;  /* NULL: only its file is checked */
    struct condition       condition; /* its entry is borrowed from the offer */
    struct stat            file;      /* at the last probe */
    struct installed       installed;
    struct buf             answer, error_text;
    int64_t                begun_ms, again_ms; /* mono: the last probe; the next one, or 0 */
    int                    open;               /* of two pipes and the process */
    bool                   was_stopped;        /* by a signal to all of the worker's processes */
};

struct environments {
    struct worker *worker;
    size_t         count;
    struct query  *queries;  /* owned */
    json_t        *offer;    /* owned */
    int64_t        check_ms; /* mono */
};

/* ---- the entry in the offer ---- */

/* Starts the entry anew. error: "" if it works. */
static void set_condition(struct query *q, const char *error, bool is_down)
{
    const struct command *e = q->environment;
    char                 *line = xprintf("%.*s", ERROR_MAX, error);

    if (*error && !q->condition.is_broken)
        log_event(EVENT_ENVIRONMENT_BROKEN, LOG_TEXT("environment", e->name), LOG_TEXT("path", e->argv[0]),
                  LOG_TEXT("reason", error));
    if (!*error && q->condition.is_broken)
        log_event(EVENT_ENVIRONMENT_REPAIRED, LOG_TEXT("environment", e->name), LOG_TEXT("path", e->argv[0]));
    for (char *c = line; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = ' ';
    q->condition.is_broken = *error;
    json_object_clear(q->condition.entry);
    if (*error)
        json_object_set_new(q->condition.entry, "error", json_string(line));
    if (is_down)
        json_object_set_new(q->condition.entry, "is_down", json_true());
    q->all->worker->offer_ms = 0;
    free(line);
}

/* As a text, because the store would lose the order of an object's members. */
static void set_dumped(json_t *entry, const char *name, const json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT);

    json_object_set_new(entry, name, json_string(text));
    free(text);
}

/* ---- one interpreter ---- */

static void conclude(struct query *q)
{
    json_t     *doc = language_probe_read(&q->answer, &q->installed), *entry = q->condition.entry;
    json_t     *versions = json_object_get(doc, "versions"), *platform = json_object_get(doc, "platform");
    const char *python = text_of(versions, "python"), *patch = strrchr(python, '.');
    int64_t     pause_ms = PAUSE_PROBES * (mono_ms() - q->begun_ms);

    if (patch && json_is_object(platform)) {
        set_condition(q, text_of(doc, "error"), false);
        set_dumped(entry, "versions", versions);
        set_dumped(entry, "platform", platform);
        json_object_set_new(entry, "python", json_stringn(python, (size_t)(patch - python)));
        json_object_set(entry, "abi", json_object_get(platform, "abi"));
    } else if (!q->was_stopped) {
        buf_append(&q->error_text, "", 1);
        set_condition(q, *q->error_text.data ? q->error_text.data : "the interpreter ended without a message", true);
    }
    q->again_ms =
        q->condition.is_broken || q->was_stopped ? mono_ms() + (pause_ms < PROBE_MS ? pause_ms : PROBE_MS) : 0;
    q->condition.is_probing = false;
    json_decref(doc);
}

static void end_part(struct query *q)
{
    if (--q->open == 0 && q->all->worker->phase != PHASE_ENDED)
        conclude(q);
}

static void on_closed(uv_handle_t *handle) { end_part(handle->data); }

static void on_alloc(uv_handle_t *handle, size_t wanted, uv_buf_t *buffer)
{
    (void)handle;
    *buffer = uv_buf_init(xmalloc(wanted), (unsigned)wanted);
}

static void on_read(uv_stream_t *stream, ssize_t got, const uv_buf_t *bytes)
{
    struct query *q = stream->data;
    struct buf   *out = stream == (uv_stream_t *)&q->out ? &q->answer : &q->error_text;

    if (got > 0 && out->len < PROBE_OUTPUT_MAX)
        buf_append(out, bytes->base, (size_t)got);
    free(bytes->base);
    if (got < 0)
        uv_close((uv_handle_t *)stream, on_closed);
}

/* Returns the end for writing, or -1 with errno. The stream closes when that does. */
static int open_pipe(struct query *q, uv_pipe_t *stream)
{
    int ends[2];

    if (pipe2(ends, O_CLOEXEC))
        return -1;
    uv_pipe_init(q->all->worker->loop, stream, 0);
    stream->data = q;
    q->open++;
    uv_pipe_open(stream, ends[0]);
    uv_read_start((uv_stream_t *)stream, on_alloc, on_read);
    return ends[1];
}

/* Returns 0 or an errno. */
static int start_interpreter(struct query *q)
{
    const struct command *e = q->environment;
    struct probe_call     call = language_probe_call(e, e->modules);
    int                   out = open_pipe(q, &q->out), errors = out < 0 ? -1 : open_pipe(q, &q->errors);
    struct spawn_order    order = {e->argv[0], call.argv, call.envp, call.folder, {-1, out, errors, -1}, false};
    int                   error = errors < 0 ? errno : spawn(&q->all->worker->spawner, &order, &q->pid);

    if (out >= 0)
        close(out);
    if (errors >= 0)
        close(errors);
    language_probe_fini(&call);
    return error;
}

static void start_query(struct query *q)
{
    int error;

    q->open = 1;
    q->answer.len = q->error_text.len = 0;
    q->begun_ms = mono_ms();
    q->condition.is_probing = true;
    installed_begin(&q->installed);
    error = start_interpreter(q);
    if (error) {
        buf_text(&q->error_text, uv_strerror(uv_translate_sys_error(error)));
        end_part(q);
    } else {
        setpriority(PRIO_PROCESS, (id_t)q->pid, NICE);
    }
}

static void check(struct query *q, bool is_forced)
{
    struct fault why;
    struct stat  file = {0};

    if (q->open)
        return;
    if (executable_check(q->environment->argv[0], &why)) {
        set_condition(q, why.detail, true);
    } else if (q->language) {
        (void)stat(q->environment->argv[0], &file);
        if (is_forced || file.st_ino != q->file.st_ino || file.st_ctime != q->file.st_ctime ||
            installed_has_changed(&q->installed))
            start_query(q);
    } else if (q->condition.is_broken) {
        set_condition(q, "", false);
    }
    q->file = file;
}

/* ---- all entries ---- */

/* title is taken. */
static void add_entry(struct environments *all, const struct command *c, char *title, const struct language *language)
{
    json_t *entry = json_object();

    json_object_set_new(json_object_get(all->offer, "entries"), title, entry);
    free(title);
    all->queries = xrealloc(all->queries, (all->count + 1) * sizeof *all->queries);
    all->queries[all->count++] =
        (struct query){.all = all, .environment = c, .language = language, .condition = {.entry = entry}};
}

void environments_open(struct worker *w)
{
    const struct commands *list = w->lists[LIST_OF_ENVIRONMENTS], *commands = w->lists[LIST_OF_COMMANDS];
    const struct command  *c;
    struct environments   *all;
    struct utsname         host = {0};

    if (!list && !commands)
        return;
    (void)uname(&host);
    w->environments = all = xcalloc(1, sizeof *all);
    all->worker = w;
    all->offer = json_pack("{s:{s:b, s:b}, s:s, s:s, s:I, s:{}}", "kinds", "run", list != NULL, "command",
                           commands != NULL, "machine", host.machine, "glibc", gnu_get_libc_version(), "default_memory",
                           (json_int_t)w->settings->memory_max, "entries");
    if (!pool_is_default(w->settings->pool))
        json_object_set_new(all->offer, "pool", json_string(w->settings->pool));
    if (list && w->programs.sandbox == SANDBOX_NONE)
        json_object_set_new(all->offer, "sender", json_string(w->programs.sender));
    for (size_t at = 0; list && (c = commands_next(list, &at));)
        add_entry(all, c, xprintf("environment %s", c->name), language_of(c->argv[0]));
    for (size_t at = 0; commands && (c = commands_next(commands, &at));)
        add_entry(all, c, xprintf("command %s", c->name), NULL);
    if (w->settings->in_place)
        json_object_set_new(json_object_get(all->offer, "entries"), "environment " IN_PLACE_ENVIRONMENT,
                            json_pack("{s:s}", "owner", w->settings->in_place_owner));
    if (commands_builder(list))
        add_entry(all, commands_builder(list), xstrdup("builder"), NULL);
    environments_tick(w, mono_ms());
}

void environments_tick(struct worker *w, int64_t now_ms)
{
    struct environments *all = w->environments;

    if (!all || now_ms < all->check_ms)
        return;
    all->check_ms = now_ms + CHECK_MS;
    for (struct query *q = all->queries; q < all->queries + all->count; q++) {
        if (now_ms - q->begun_ms >= PROBE_MS)
            q->condition.is_probing = false;
        check(q, q->again_ms && now_ms >= q->again_ms);
    }
}

static struct query *query_of(const struct worker *w, const struct command *listed)
{
    struct query *q = w->environments->queries;

    while (q->environment != listed)
        q++;
    return q;
}

const struct condition *environments_condition(const struct worker *w, const struct command *listed)
{
    return &query_of(w, listed)->condition;
}

void environments_check(struct worker *w, const struct command *listed, bool is_forced)
{
    check(query_of(w, listed), is_forced);
}

json_t *environments_offer(const struct worker *w) { return w->environments->offer; }

void environments_close(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++)
        if (all->queries[i].pid)
            kill(all->queries[i].pid, SIGKILL);
}

void environments_free(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++) {
        installed_fini(&all->queries[i].installed);
        buf_free(&all->queries[i].answer);
        buf_free(&all->queries[i].error_text);
    }
    if (all) {
        json_decref(all->offer);
        free(all->queries);
    }
    free(all);
    w->environments = NULL;
}

void environments_reap(struct worker *w)
{
    struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++) {
        struct query *q = &all->queries[i];
        int           status;

        if (!q->pid || waitpid(q->pid, &status, WNOHANG) != q->pid)
            continue;
        q->pid = 0;
        q->was_stopped = WIFSIGNALED(status) && (WTERMSIG(status) == SIGTERM || WTERMSIG(status) == SIGINT);
        end_part(q);
    }
}

bool environments_has_child(const struct worker *w, pid_t pid)
{
    const struct environments *all = w->environments;

    for (size_t i = 0; all && i < all->count; i++)
        if (all->queries[i].pid == pid)
            return true;
    return false;
}
