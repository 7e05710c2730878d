/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.c - checks a schedule's document, applies its policies, and prints it. */
#include "api/schedules/schedule.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/reply/record_json.h"
#include "api/schedules/cron.h"
#include "api/submit/batch_parser.h"
#include "common/member.h"
#include "common/verbatim.h"

#define LATE_MS 60000 /* a due time that is this old counts as missed */
#define NAME_BYTES 200

/* The policy for due times at which no gateway was running. */
enum missed { MISSED_ONCE, MISSED_SKIP, MISSED_ALL };
static const char *const missed_names[] = {[MISSED_ONCE] = "once", [MISSED_SKIP] = "skip", [MISSED_ALL] = "all"};

struct schedule {
    json_t              *document; /* owned */
    struct cron          cron;
    struct zone         *zone; /* owned */
    enum missed          missed;
    bool                 skips_overlap;
    struct batch_parser *parser; /* owned, or NULL; the last job spec points into it */
};

static enum err check_members(const json_t *document, struct fault *why)
{
    static const char *const texts[] = {"cron", "zone", "name", "overlap", "missed"};
    const size_t             count = sizeof texts / sizeof *texts;
    const char              *name;
    json_t                  *value;

    json_object_foreach((json_t *)document, name, value)
    {
        size_t i = 0;

        while (i < count && strcmp(name, texts[i]) != 0)
            i++;
        if (i == count && strcmp(name, "job") != 0)
            return fault_set(why, ERR_PARAM,
                             "a schedule has no member '%.60s'; use cron, job, zone, name, overlap or missed", name);
        if (verbatim_typeof(value) != (i < count ? JSON_STRING : JSON_OBJECT))
            return fault_set(why, ERR_JSON, "%s must be %s", name, i < count ? "a string" : "an object");
    }
    if (!json_object_get(document, "cron") || !json_object_get(document, "job"))
        return fault_set(why, ERR_PARAM, "a schedule needs \"cron\" and \"job\", which is a line of POST /jobs");
    if (json_object_get(json_object_get(document, "job"), "array"))
        return fault_set(why, ERR_PARAM, "a schedule submits one job at a time; remove array");
    return ERR_OK;
}

static enum err read_policies(struct schedule *s, struct fault *why)
{
    const char *overlap = text_or(s->document, "overlap", "run"), *missed = text_or(s->document, "missed", "once");
    size_t      i = 0, count = sizeof missed_names / sizeof *missed_names;

    if (strcmp(overlap, "run") != 0 && strcmp(overlap, "skip") != 0)
        return fault_set(why, ERR_PARAM, "overlap is run or skip, not '%.60s'", overlap);
    while (i < count && strcmp(missed, missed_names[i]) != 0)
        i++;
    if (i == count)
        return fault_set(why, ERR_PARAM, "missed is once, skip or all, not '%.60s'", missed);
    s->skips_overlap = strcmp(overlap, "skip") == 0;
    s->missed = (enum missed)i;
    return ERR_OK;
}

static enum err read_document(struct schedule *s, struct fault *why)
{
    const char *name = text_of(s->document, "name");
    enum err    e = check_members(s->document, why);

    if (!e && strlen(name) > NAME_BYTES)
        e = fault_set(why, ERR_PARAM, "name has %zu bytes; the limit is %d", strlen(name), NAME_BYTES);
    if (!e)
        e = read_policies(s, why);
    if (!e)
        e = cron_read(text_of(s->document, "cron"), &s->cron, why);
    return e ? e : zone_find(text_or(s->document, "zone", "UTC"), &s->zone, why);
}

enum err schedule_parse(const char *text, size_t len, struct schedule **out, struct fault *why)
{
    struct schedule *s = xcalloc(1, sizeof *s);
    json_error_t     error;
    enum err         e;

    s->document = verbatim_load(text, len, &error);
    if (json_is_object(s->document))
        e = read_document(s, why);
    else
        e = fault_set(why, ERR_JSON, "the body is not a JSON object: %.120s",
                      s->document ? "it is another value" : error.text);
    if (e)
        schedule_free(s);
    else
        *out = s;
    return e;
}

void schedule_free(struct schedule *s)
{
    if (!s)
        return;
    json_decref(s->document);
    zone_free(s->zone);
    batch_parser_free(s->parser);
    free(s);
}

enum err schedule_check(const struct schedule *s, int64_t now_ms, struct fault *why)
{
    enum err e = cron_check(text_of(s->document, "cron"), why);

    if (!e)
        e = zone_check(text_or(s->document, "zone", "UTC"), why);
    if (!e && schedule_next(s, now_ms) < 0)
        e = fault_set(why, ERR_PARAM, "cron matches no date, so the schedule would never be due");
    return e;
}

void schedule_put_text(const struct schedule *s, struct buf *out) { verbatim_put(s->document, out); }

enum err schedule_job(struct schedule *s, struct job_spec *out, struct fault *why)
{
    struct buf text = {0};
    enum err   e;

    verbatim_put(json_object_get(s->document, "job"), &text);
    batch_parser_free(s->parser);
    s->parser = batch_parser_new(text.len);
    batch_parser_feed(s->parser, text.data, text.len);
    batch_parser_end(s->parser);
    buf_free(&text);
    e = batch_parser_next(s->parser, out, why);
    out->key = out->group = "";
    return e;
}

int64_t schedule_next(const struct schedule *s, int64_t after_ms)
{
    int64_t next = cron_next(&s->cron, s->zone, after_ms / 1000);

    return next < 0 ? -1 : next * 1000;
}

bool schedule_skips_overlap(const struct schedule *s) { return s->skips_overlap; }

bool schedule_should_run(const struct schedule *s, int64_t due_ms, int64_t now_ms, int64_t *next_ms)
{
    *next_ms = schedule_next(s, s->missed == MISSED_ALL || now_ms < due_ms ? due_ms : now_ms);
    return s->missed != MISSED_SKIP || now_ms - due_ms < LATE_MS;
}

enum err schedule_load(const json_t *fields, struct schedule **out, struct fault *why)
{
    const char *text = text_of(fields, "text");

    return schedule_parse(text, strlen(text), out, why);
}

static int64_t number_of(const json_t *fields, const char *name)
{
    return strtoll(text_or(fields, name, "0"), NULL, 10);
}

static void put_text(struct buf *out, const char *name, const char *text)
{
    if (!*text)
        return;
    buf_printf(out, ",\"%s\":", name);
    buf_json(out, text);
}

/* recent: the field of that name, ID:STATE with spaces between. */
static void put_recent(struct buf *out, const char *recent)
{
    char id[JOB_ID_BYTES], state[16];
    int  len;

    buf_text(out, ",\"recent\":[");
    for (const char *at = recent; sscanf(at, " %36[0-9a-f-]:%15[a-z-]%n", id, state, &len) == 2; at += len)
        buf_printf(out, "%s{\"id\":\"%s\",\"state\":\"%s\"}", at == recent ? "" : ",", id, state);
    buf_text(out, "]");
}

void schedule_to_json(const char *prefix, const char *id, const json_t *fields, struct buf *out)
{
    const char  *text = text_or(fields, "text", "{}"), *name;
    json_t      *document = verbatim_load(text, strlen(text), NULL), *value;
    json_t      *job = json_object_get(document, "job");
    bool         is_paused = json_object_get(fields, "paused");
    int64_t      due_ms = number_of(fields, "due");
    struct fault why;

    if (strcmp(text_of(job, "kind"), "run") == 0)
        json_object_del(json_object_get(job, "params"), "set"); /* variables may be secrets */
    buf_printf(out, "{\"id\":\"%s\",\"state\":\"%s\"", id, is_paused ? "paused" : "active");
    json_object_foreach(document, name, value)
    {
        buf_printf(out, ",\"%s\":", name);
        verbatim_put(value, out);
    }
    if (cron_check(text_of(document, "cron"), &why) || zone_check(text_or(document, "zone", "UTC"), &why))
        put_text(out, "warning", why.detail);
    json_decref(document);
    put_text(out, "sender", text_of(fields, "sender"));
    json_put_time(out, "created", number_of(fields, "created"));
    json_put_time(out, "next", is_paused || due_ms < 0 ? 0 : due_ms);
    buf_printf(out, ",\"runs\":%lld", (long long)number_of(fields, "runs"));
    json_put_time(out, "last_at", number_of(fields, "ran"));
    put_text(out, "last_job", text_of(fields, "job"));
    put_text(out, "note", text_of(fields, "note"));
    put_recent(out, text_of(fields, "recent"));
    buf_printf(out, ",\"links\":{\"self\":\"%s/schedules/%s\"}}", prefix, id);
}
