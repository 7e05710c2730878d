/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c - creates, finds and waits for groups. */
#include "cli/client/groups.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cli/client/calls.h"
#include "cli/client/diagnosis.h"
#include "cli/client/short_ids.h"
#include "cli/query.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/job/job.h"
#include "common/job/short_id.h"
#include "common/sys/quote.h"
#include "common/text.h"

#define WAIT_SECONDS 3    /* of one long poll; the checks of a watch are made in between */
#define BROKEN_SECONDS 30 /* without a new job, unless --patience is given */
#define QUIET_MS 3000     /* without an ended job, before the first question why */
#define ASK_AGAIN_MS 30000
#define EMPTY_NAME "the id or name is empty"

static bool is_id(const char *text)
{
    char *lower = xstrdup(text);
    bool  is;

    job_id_lower(lower);
    is = job_id_is_valid(lower);
    free(lower);
    return is;
}

bool group_name_is_usable(const char *name)
{
    if (*name && *name != '-' && !strpbrk(name, "/,") && name[strspn(name, ".")] && !is_id(name))
        return true;
    complain("'%.60s' cannot be the name of a group: use a word such as fits, without a slash, comma or leading dash",
             name);
    return false;
}

char *group_describe(const char *const *words, size_t count)
{
    struct buf description = {0};

    quote_words(&description, words, count);
    description.len = strnlen(query_text(&description), DESCRIPTION_BYTES);
    description.len -= text_unfinished(description.data, description.len);
    return buf_detach(&description);
}

static int64_t count_jobs(const json_t *group, const char *state)
{
    return count_of(json_object_get(group, "jobs"), state);
}

static int64_t count_live(const json_t *group)
{
    return count_jobs(group, "pending") + count_jobs(group, "in-progress") + count_jobs(group, "retrying");
}

enum outcome group_warn_of_namesake(struct cli *cli, const char *name)
{
    struct transfer t;
    json_t         *group;
    enum outcome    o;

    transfer_init_object(&t, "GET", "groups", name, "");
    o = http_do(cli->http, &t);
    group = o ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (count_live(group))
        complain("an earlier group called %s still has jobs to run, and the name will stand for the new one; `millrace "
                 "cancel %s` ends the earlier one",
                 name, text_of(group, "id"));
    o = o && o != EXIT_REFUSED ? give_up(o, "%s", t.reason) : EXIT_OK;
    json_decref(group);
    transfer_free(&t);
    return o;
}

enum outcome group_create(struct cli *cli, const struct new_group *wanted, json_t **group)
{
    struct transfer t;
    char           *description = group_describe(wanted->words, wanted->word_count);

    transfer_init(&t, "POST", "/groups");
    query_put(&t.path, "name", wanted->name);
    if (*description)
        query_put(&t.path, "description", description);
    if (wanted->retain)
        query_put(&t.path, "retain", wanted->retain);
    if (wanted->size)
        buf_printf(&t.path, "&size=%lld", (long long)wanted->size);
    query_text(&t.path);
    free(description);
    return job_submit(cli, &t, 0, group);
}

enum outcome group_close(struct cli *cli, enum outcome submitted, json_t **group)
{
    json_t      *closed = NULL;
    enum outcome o = EXIT_OK;

    if (submitted != EXIT_AWAY)
        o = group_call(cli, "POST", text_of(*group, "id"), "/close", &closed);
    if (closed) {
        json_decref(*group);
        *group = closed;
    }
    return submitted ? submitted : o;
}

static void group_transfer(struct transfer *t, const char *method, const char *id, const char *suffix)
{
    transfer_init_object(t, method, "groups", id, suffix);
    t->idempotency = strcmp(method, "GET") ? "group" : NULL; /* closing and cancelling can be repeated */
}

enum outcome group_call(struct cli *cli, const char *method, const char *id, const char *suffix, json_t **group)
{
    struct transfer t;

    *group = NULL;
    if (!*id)
        return give_up(EXIT_REFUSED, EMPTY_NAME);
    group_transfer(&t, method, id, suffix);
    return call_json(cli, &t, group);
}

const char *group_title(const json_t *group) { return text_of(group, *text_of(group, "name") ? "name" : "id"); }

bool group_is_python_map(const json_t *group)
{
    static const char start[] = "Python map of "; /* a stored format: docs/internals/messages.md, "Named maps" */

    return starts_with(text_of(group, "description"), start);
}

enum outcome job_find(struct cli *cli, const char *conditions, json_t **job)
{
    json_t      *page = NULL, *next;
    enum outcome o;

    do { /* a page may be empty although later ones are not */
        o = call_get(cli, &next, "/jobs%s&limit=1%s%s", conditions, page ? "&after=" : "", text_of(page, "next"));
        json_decref(page);
        page = next;
        *job = json_incref(json_array_get(json_object_get(page, "jobs"), 0));
    } while (!*job && *text_of(page, "next"));
    json_decref(page);
    return o;
}

enum outcome group_newest_job(struct cli *cli, const json_t *group, const char *state, json_t **job)
{
    struct buf   conditions = {0};
    enum outcome o;

    query_put(&conditions, "group", text_of(group, "id"));
    buf_printf(&conditions, "&state=%s", state);
    o = job_find(cli, conditions.data, job);
    buf_free(&conditions);
    return o;
}

/* ---- operands ---- */

/* Reports nothing: the caller has an error about a job to show. */
static json_t *try_group(struct cli *cli, const char *id)
{
    struct transfer t;
    json_t         *group;

    group_transfer(&t, "GET", id, "");
    group = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    transfer_free(&t);
    return group;
}

/* Jobs and groups have ids of one form. Most are jobs', so a group is tried only after a 404. */
static enum outcome for_id(struct cli *cli, const char *id, job_fn *each_job, group_fn *each_group)
{
    struct buf   no_job = {0};
    json_t      *group;
    enum outcome o;

    cli->no_job = &no_job;
    o = each_job(cli, id);
    cli->no_job = NULL;
    group = no_job.len ? try_group(cli, id) : NULL;
    if (group)
        o = each_group(cli, group);
    else if (no_job.len)
        complain("%s", no_job.data);
    json_decref(group);
    buf_free(&no_job);
    return o;
}

/* A name that no group has may be the short id of a job. */
static enum outcome for_name(struct cli *cli, const char *name, job_fn *each_job, group_fn *each_group)
{
    struct transfer t;
    json_t         *group = NULL;
    char           *job = NULL;
    enum outcome    o = EXIT_OK;
    bool            is_unknown;

    if (!*name)
        return give_up(EXIT_REFUSED, EMPTY_NAME);
    group_transfer(&t, "GET", name, "");
    if (http_do(cli->http, &t) == EXIT_REFUSED && t.status == 404)
        o = short_id_expand(cli, name, &job);
    is_unknown = !o && !job && t.status == 404;
    if (o || job)
        transfer_free(&t);
    else
        o = call_read(cli, &t, &group);
    if (is_unknown && short_id_is_valid(name))
        complain("nor was a job found whose id ends in %s", name);
    if (!o)
        o = job ? each_job(cli, job) : each_group(cli, group);
    json_decref(group);
    free(job);
    return o;
}

enum outcome for_each_id(struct cli *cli, job_fn *each_job, group_fn *each_group)
{
    enum outcome worst = EXIT_OK;

    for (int i = 0; i < cli->line.operand_count && worst != EXIT_INTERRUPTED && !ferror(stdout); i++) {
        const char  *word = cli->line.operands[i];
        enum outcome o = (is_id(word) ? for_id : for_name)(cli, word, each_job, each_group);

        worst = o > worst ? o : worst;
    }
    return worst;
}

/* ---- waiting ---- */

static bool is_over(const struct group_watch *w)
{
    int64_t size = count_of(w->group, "size");
    int64_t broken_ms = line_count(&w->cli->line, OPTION_PATIENCE, BROKEN_SECONDS) * 1000;

    if (!size || count_live(w->group) || strcmp(text_of(w->group, "state"), "open") != 0)
        return !strcmp(text_of(w->group, "state"), "ended");
    return count_jobs(w->group, "accepted") >= size || mono_ms() - w->changed_ms >= broken_ms;
}

void group_watch_init(struct group_watch *w, struct cli *cli, const json_t *group)
{
    *w = (struct group_watch){
        cli, json_deep_copy(group), false, mono_ms(), mono_ms() + QUIET_MS, mono_ms() + QUIET_MS, mono_ms()};
    w->is_over = is_over(w);
    patience_await(&cli->patience, "the jobs of %s", group_title(group));
}

void group_watch_fini(struct group_watch *w) { json_decref(w->group); }

/* Only the answer about a single job says whether it is blocked. */
static enum outcome ask_why(struct group_watch *w, struct buf *notice)
{
    json_t      *job, *record = NULL;
    enum outcome o = group_newest_job(w->cli, w->group, "pending", &job);
    const char  *reason;

    if (job)
        o = job_call(w->cli, "GET", text_of(job, "id"), "", &record);
    reason = text_of(json_object_get(record, "blocked"), "detail");
    if (*reason)
        buf_printf(notice, "%s waits: %s", group_title(w->group), reason);
    json_decref(record);
    json_decref(job);
    w->ask_why_ms = mono_ms() + ASK_AGAIN_MS;
    return o;
}

/* A group that makes progress may still leave a host idle. That mostly shows at the start, so the questions get rarer.
 */
static void ask_for_unfit_worker(struct group_watch *w, struct buf *notice)
{
    if (diagnose_unfit_worker(w->cli, w->group, notice))
        w->ask_unfit_ms = INT64_MAX;
    else
        w->ask_unfit_ms = mono_ms() + MIN((mono_ms() - w->started_ms) / 2, ASK_AGAIN_MS);
}

enum outcome group_watch_look(struct group_watch *w, int wait_s, struct buf *notice)
{
    char         suffix[32];
    json_t      *group;
    bool         has_progress;
    enum outcome o;

    snprintf(suffix, sizeof suffix, "?wait=%d", wait_s);
    o = group_call(w->cli, "GET", text_of(w->group, "id"), suffix, &group);
    if (o)
        return o;
    if (count_live(group) || count_jobs(group, "accepted") != count_jobs(w->group, "accepted"))
        w->changed_ms = mono_ms();
    has_progress = count_jobs(group, "in-progress") || count_of(group, "ends") != count_of(w->group, "ends");
    if (has_progress)
        w->ask_why_ms = mono_ms() + QUIET_MS;
    json_decref(w->group);
    w->group = group;
    w->is_over = is_over(w);
    if (has_progress && count_jobs(group, "pending") && mono_ms() >= w->ask_unfit_ms)
        ask_for_unfit_worker(w, notice);
    return count_jobs(group, "pending") && mono_ms() >= w->ask_why_ms ? ask_why(w, notice) : EXIT_OK;
}

enum outcome group_wait_once(struct group_watch *w)
{
    struct buf   notice = {0};
    enum outcome o = group_watch_look(w, WAIT_SECONDS, &notice);

    if (notice.len)
        complain("%s", notice.data);
    buf_free(&notice);
    return o;
}

enum outcome group_wait(struct group_watch *w)
{
    enum outcome o = EXIT_OK;

    if (!w->is_over && !count_of(w->group, "size") && !strcmp(text_of(w->group, "state"), "open"))
        complain("%s is open, and ends only after it is closed", group_title(w->group));
    while (!o && !w->is_over)
        o = group_wait_once(w);
    return o;
}
