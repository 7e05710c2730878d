/* SPDX-License-Identifier: Apache-2.0 */
/* reply.c - what the scripts answer, read into a store_reply. */
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/store/internal.h"

static const char *const words[] = {
    [STORE_OK] = "ok",         [STORE_EXISTS] = "exists",     [STORE_MISMATCH] = "mismatch",
    [STORE_GONE] = "gone",     [STORE_TERMINAL] = "terminal", [STORE_RUN] = "run",
    [STORE_MINE] = "mine",     [STORE_LATER] = "later",       [STORE_HELD] = "held",
    [STORE_ASK] = "ask",       [STORE_STALE] = "stale",       [STORE_CANCELLED] = "cancelled",
    [STORE_FAILED] = "failed", [STORE_RETRYING] = "retrying", [STORE_REFUSED] = "refused",
    [STORE_FULL] = "full",     [STORE_NO_INPUT] = "no-input", [STORE_NO_GROUP] = "no-group",
    [STORE_CLOSED] = "closed", [STORE_NO_OTHER] = "no-other", [STORE_OPEN] = "open-other",
};

/* Fields of the hash that go straight into the record. */
#define AT(member) offsetof(struct record, member)
static const struct {
    const char *name;
    enum { INTEGER, TEXT } type;
    size_t at;
} fields[] = {
    {"fence", INTEGER, AT(fence)},
    {"attempt", INTEGER, AT(attempt)},
    {"max", INTEGER, AT(max_attempts)},
    {"errors", INTEGER, AT(errors)},
    {"losses", INTEGER, AT(losses)},
    {"created", INTEGER, AT(created_ms)},
    {"queued", INTEGER, AT(queued_ms)},
    {"started", INTEGER, AT(started_ms)},
    {"finished", INTEGER, AT(finished_ms)},
    {"resumed", INTEGER, AT(resumed_ms)},
    {"handed-back", INTEGER, AT(handed_back)},
    {"spare", INTEGER, AT(fetched_ms)},
    {"fetched", INTEGER, AT(removed_ms)},
    {"evicted", TEXT, AT(evicted)},
    {"kept-until", INTEGER, AT(kept_until_ms)},
    {"next", INTEGER, AT(next_attempt_ms)},
    {"deadline", INTEGER, AT(deadline_ms)},
    {"bytes", INTEGER, AT(result_bytes)},
    {"cpu", INTEGER, AT(cpu_ms)},
    {"peak", INTEGER, AT(peak_bytes)},
    {"grown", TEXT, AT(grown)},
    {"tries", TEXT, AT(tries)},
    {"owner", TEXT, AT(worker)},
    {"code", TEXT, AT(error_code)},
    {"detail", TEXT, AT(error_detail)},
    {"tail", TEXT, AT(error_output)},
    {"exception", TEXT, AT(exception)},
    {"raised", INTEGER, AT(raised)},
    {"blocked", TEXT, AT(blocked)},
    {"raised-cause", TEXT, AT(raised_cause)},
    {"remarks", TEXT, AT(remarks)},
    {"guard", INTEGER, AT(guard_ms)},
    {"lease", INTEGER, AT(lease_ms)},
    {"type", TEXT, AT(content_type)},
    {"blob", TEXT, AT(result_blob)},
    {"files", TEXT, AT(files_blob)},
    {"verified", TEXT, AT(verified)},
    {"written", TEXT, AT(written)},
    {"called", TEXT, AT(called)},
    {"said", TEXT, AT(said)},
    {"waits", TEXT, AT(waits)},
    {"placed", TEXT, AT(placed)},
    {"replaced-by", TEXT, AT(replaced_by)},
    {"schedule", TEXT, AT(schedule)},
    {"schedule-name", TEXT, AT(schedule_name)},
    {"layout", TEXT, AT(layout)},
    {"member", INTEGER, AT(member)},
    {"total", INTEGER, AT(members_total)},
    {"done", INTEGER, AT(members_done)},
};

static void read_option(struct record *record, const char *name, const char *value)
{
    enum job_option option = job_option_find(name);

    if (option < JOB_OPTION_COUNT)
        record->options[option] = value;
}

static void read_field(struct record *record, const char *name, const redisReply *value)
{
    if (strcmp(name, "state") == 0) {
        record->state = job_state_from_name(value->str);
    } else if (strcmp(name, "kind") == 0) {
        snprintf(record->kind, sizeof record->kind, "%s", value->str);
    } else if (strcmp(name, "parent") == 0) {
        snprintf(record->parent, sizeof record->parent, "%s", value->str);
    } else if (strcmp(name, "group") == 0) {
        snprintf(record->group, sizeof record->group, "%s", value->str);
    } else if (strcmp(name, "progress") == 0) {
        record->progress = strtod(value->str, NULL);
    } else if (strcmp(name, "input") == 0) {
        record->has_input = value->str[0] == '1';
    } else if (strncmp(name, "params", 6) == 0 && name[6] >= '0' && name[6] < '0' + PARAMS_PIECES) {
        record->params[name[6] - '0'] = value->str;
    } else {
        for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
            char *member = (char *)record + fields[i].at;

            if (strcmp(name, fields[i].name) != 0)
                continue;
            if (fields[i].type == INTEGER)
                *(int64_t *)(void *)member = strtoll(value->str, NULL, 10);
            else
                *(const char **)(void *)member = value->str;
            return;
        }
        read_option(record, name, value->str);
    }
}

/* What stands in a record where the hash has no such field. */
static void read_nothing(struct record *record)
{
    record->worker = record->error_code = record->error_detail = record->content_type = "";
    record->result_blob = record->verified = record->called = record->layout = record->said = record->tries = "";
    record->blocked = record->waits = record->replaced_by = record->error_output = record->raised_cause = "";
    record->schedule = record->schedule_name = record->written = record->remarks = record->placed = "";
    record->files_blob = record->exception = "";
    record->result_bytes = -1;
    record->state = JOB_STATE_COUNT;
}

/* The flat answer of HGETALL. What belongs to an earlier state is left out. */
static bool read_record(const char *id, const redisReply *r, struct record *record)
{
    if (r->type != REDIS_REPLY_ARRAY || r->elements % 2)
        return false;
    read_nothing(record);
    snprintf(record->id, sizeof record->id, "%s", id);
    for (size_t i = 0; i < r->elements; i += 2) {
        if (r->element[i]->type != REDIS_REPLY_STRING || r->element[i + 1]->type != REDIS_REPLY_STRING)
            return false;
        read_field(record, r->element[i]->str, r->element[i + 1]);
    }
    if (!record->queued_ms)
        record->queued_ms = record->created_ms;
    if (record->state != JOB_RETRYING)
        record->next_attempt_ms = 0;
    if (record->state == JOB_COMPLETED || record->state == JOB_CANCELLED)
        record->error_code = record->error_detail = "";
    if (record->state == JOB_COMPLETED)
        record->progress = 1;
    return record->state != JOB_STATE_COUNT;
}

static bool read_exists(const redisReply *r, struct record *record)
{
    if (r->elements != 4 || r->element[1]->len >= JOB_ID_BYTES)
        return false;
    read_nothing(record);
    strcpy(record->id, r->element[1]->str);
    snprintf(record->kind, sizeof record->kind, "%s", r->element[2]->str);
    record->state = job_state_from_name(r->element[3]->str);
    return record->state != JOB_STATE_COUNT;
}

/* id and bytes alternate from element `from` on. */
static bool read_items(const redisReply *r, size_t from, struct reply_parts *out)
{
    size_t count = (r->elements - from) / 2;

    if (r->elements < from || (r->elements - from) % 2)
        return false;
    out->items = xcalloc(count, sizeof *out->items);
    for (size_t i = 0; i < count; i++) {
        const redisReply *id = r->element[from + 2 * i], *data = r->element[from + 2 * i + 1];

        if (id->type != REDIS_REPLY_STRING || data->type != REDIS_REPLY_STRING)
            return false;
        out->items[i] = (struct store_item){id->str, data->str, (size_t)data->len};
    }
    out->reply.items = out->items;
    out->reply.item_count = count;
    return true;
}

static bool read_fences(const redisReply *r, struct reply_parts *out)
{
    out->fences = xcalloc(r->elements, sizeof *out->fences);
    for (size_t i = 0; i < r->elements; i++) {
        if (r->element[i]->type != REDIS_REPLY_STRING)
            return false;
        out->fences[i] = strtoll(r->element[i]->str, NULL, 10);
    }
    out->reply.fences = out->fences;
    out->reply.fence_count = r->elements;
    return true;
}

static int64_t integer_at(const redisReply *r, size_t i)
{
    return i < r->elements && r->element[i]->type == REDIS_REPLY_INTEGER ? r->element[i]->integer : -1;
}

static const char *text_at(const redisReply *r, size_t i)
{
    return i < r->elements && r->element[i]->type == REDIS_REPLY_STRING ? r->element[i]->str : NULL;
}

/* One that another program has written in a form of its own is none. */
static void read_checkpoint(const redisReply *r, size_t i, struct checkpoint *out)
{
    if (!text_at(r, i + 1) || r->element[i + 1]->len != sizeof out->bytes || integer_at(r, i) <= 0)
        return;
    out->done = integer_at(r, i);
    memcpy(out->bytes, r->element[i + 1]->str, sizeof out->bytes);
}

static bool read_attempt(const redisReply *r, struct reply_parts *out)
{
    out->reply.fence = integer_at(r, 1);
    out->reply.attempt = integer_at(r, 2);
    out->reply.errors = integer_at(r, 3);
    out->started_ms = integer_at(r, 4);
    out->losses = integer_at(r, 5); /* -1: no owner was lost */
    out->is_tiled = integer_at(r, 6) == 1;
    read_checkpoint(r, 7, &out->checkpoint);
    out->sizing = (struct sizing){integer_at(r, 9), integer_at(r, 10) == 1};
    out->reruns = integer_at(r, 11) > 0 ? integer_at(r, 11) : 0;
    return out->started_ms >= 0;
}

/* A record, and behind it the result: bytes, or the fences of the members that have its pieces. */
static bool read_job(const char *id, const redisReply *r, struct reply_parts *out)
{
    const redisReply *result = r->elements > 2 ? r->element[2] : NULL;

    if (result && result->type == REDIS_REPLY_STRING) {
        out->reply.data = result->str;
        out->reply.data_len = (size_t)result->len;
    }
    if (result && result->type == REDIS_REPLY_ARRAY && !read_fences(result, out))
        return false;
    out->reply.record = &out->record;
    return r->elements > 1 && read_record(id, r->element[1], &out->record);
}

/* A count, which Lua has as an integer and a hash as text. */
static int64_t count_at(const redisReply *r, size_t i)
{
    const char *text = text_at(r, i);

    return text ? strtoll(text, NULL, 10) : integer_at(r, i);
}

static bool read_text(const redisReply *r, size_t i, struct store_reply *reply)
{
    reply->data = text_at(r, i);
    reply->data_len = reply->data ? (size_t)r->element[i]->len : 0;
    return reply->data != NULL;
}

static bool copy_text(const redisReply *r, size_t i, char *out, size_t room)
{
    const char *text = text_at(r, i);

    return text && (size_t)snprintf(out, room, "%s", text) < room;
}

static bool read_placing(const redisReply *r, struct reply_parts *out)
{
    struct placing *p = &out->reply.placing;

    return copy_text(r, 1, p->placed, sizeof p->placed) && copy_text(r, 2, p->pool, sizeof p->pool) &&
           copy_text(r, 3, p->memory, sizeof p->memory) && copy_text(r, 4, p->memory_max, sizeof p->memory_max);
}

/* For a script that answers with a word alone. */
static bool read_no_array(const redisReply *r, struct reply_parts *out)
{
    (void)r;
    (void)out;
    return false;
}

static bool read_subject(const redisReply *r, struct reply_parts *out) { return read_job(out->subject, r, out); }

static bool read_placed(const redisReply *r, struct reply_parts *out)
{
    return copy_text(r, 1, out->reply.placing.placed, sizeof out->reply.placing.placed);
}

static bool read_replayed(const redisReply *r, struct reply_parts *out)
{
    if (out->reply.answer != STORE_OK)
        return read_subject(r, out);
    out->until_ms = integer_at(r, 1);
    out->reply.fence = integer_at(r, 2);
    return out->until_ms >= 0 && out->reply.fence >= 0;
}

static bool read_reserved(const redisReply *r, struct reply_parts *out)
{
    out->until_ms = integer_at(r, 1);
    return read_items(r, 2, out);
}

static bool read_data(const redisReply *r, struct reply_parts *out) { return read_text(r, 1, &out->reply); }

static bool read_bundle(const redisReply *r, struct reply_parts *out)
{
    out->reply.fence = integer_at(r, 2);
    return out->reply.fence > 0 && read_text(r, 1, &out->reply);
}

static bool read_advice(const redisReply *r, struct reply_parts *out)
{
    out->reply.wait_ms = integer_at(r, 1);
    out->reply.advice = (int)integer_at(r, 2);
    out->reply.detail = text_at(r, 3);
    return out->reply.wait_ms >= 0 && out->reply.advice >= 0;
}

static bool read_has_more(const redisReply *r, struct reply_parts *out)
{
    out->reply.has_more = integer_at(r, 1) == 1;
    return true;
}

/* ---- answers with named fields ---- */

struct field {
    const char *name; /* NULL ends a table */
    size_t      at;
    bool (*read)(const redisReply *value, void *to);
};

/* Names and values alternate. A value that is false in Lua arrives as nil, and counts as absent. */
static bool read_fields(const redisReply *r, const struct field *table, void *to)
{
    if (r->type != REDIS_REPLY_ARRAY || r->elements % 2)
        return false;
    for (size_t i = 0; i < r->elements; i += 2) {
        const redisReply   *value = r->element[i + 1];
        const char         *name = text_at(r, i);
        const struct field *f = table;

        while (name && f->name && strcmp(f->name, name) != 0)
            f++;
        if (!name || !f->name || (value->type != REDIS_REPLY_NIL && !f->read(value, (char *)to + f->at)))
            return false;
    }
    return true;
}

/* Lua has a number as an integer, and a hash as text. */
static bool as_number(const redisReply *r, void *to)
{
    *(int64_t *)to = r->type == REDIS_REPLY_STRING ? strtoll(r->str, NULL, 10) : r->integer;
    return r->type == REDIS_REPLY_STRING || r->type == REDIS_REPLY_INTEGER;
}

static bool as_flag(const redisReply *r, void *to)
{
    *(bool *)to = r->integer != 0;
    return r->type == REDIS_REPLY_INTEGER;
}

static bool as_text(const redisReply *r, void *to)
{
    *(const char **)to = r->str;
    return r->type == REDIS_REPLY_STRING;
}

/* A row for a member of one of these three types. */
#define PLAIN(name, type, member)                                                                                      \
    {name, offsetof(type, member), _Generic((type){}.member, int64_t: as_number, bool: as_flag, const char *: as_text)}
#define OF_GROUP(member) PLAIN(#member, struct store_group, member)
#define OF_PARTS(member) PLAIN(#member, struct reply_parts, member)
#define OF_REPLY(member) PLAIN(#member, struct reply_parts, reply.member)

static bool as_group_state(const redisReply *r, void *to)
{
    static const char *const names[] = {[GROUP_OPEN] = "open", [GROUP_CLOSED] = "closed", [GROUP_ENDED] = "ended"};
    struct store_group      *group = to;

    for (size_t i = 0; r->type == REDIS_REPLY_STRING && i < sizeof names / sizeof *names; i++)
        if (strcmp(r->str, names[i]) == 0) {
            group->state = (int)i;
            return true;
        }
    return false;
}

/* groups.view, or a part of it. */
static const struct field group_fields[] = {
    {"state", 0, as_group_state},
    PLAIN("pending", struct store_group, jobs[JOB_PENDING]),
    PLAIN("in-progress", struct store_group, jobs[JOB_IN_PROGRESS]),
    PLAIN("retrying", struct store_group, jobs[JOB_RETRYING]),
    PLAIN("completed", struct store_group, jobs[JOB_COMPLETED]),
    PLAIN("failed", struct store_group, jobs[JOB_FAILED]),
    PLAIN("cancelled", struct store_group, jobs[JOB_CANCELLED]),
    OF_GROUP(id),
    OF_GROUP(name),
    OF_GROUP(sender),
    OF_GROUP(description),
    OF_GROUP(size),
    OF_GROUP(retain_ms),
    OF_GROUP(raised),
    OF_GROUP(grown),
    OF_GROUP(peaks),
    OF_GROUP(created_ms),
    OF_GROUP(accepted),
    OF_GROUP(ends),
    OF_GROUP(on_fail),
    OF_GROUP(is_stopped),
    OF_GROUP(is_incomplete),
    OF_GROUP(began_ms),
    OF_GROUP(finished_ms),
    OF_GROUP(cpu_ms),
    OF_GROUP(errors),
    OF_GROUP(callback),
    OF_GROUP(called),
    OF_GROUP(unfetched_ms),
    OF_GROUP(evicted),
    {},
};

/* The next functions fill a struct reply_parts. */

static bool as_data(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.data = r->str;
    out->reply.data_len = r->len;
    return r->type == REDIS_REPLY_STRING;
}

static bool as_record(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.record = &out->record;
    return read_record(out->subject, r, &out->record);
}

/* id and record alternate; of one that has expired there is no record. */
static bool as_records(const redisReply *r, void *to)
{
    struct reply_parts *out = to;
    size_t              count = r->elements / 2;

    out->reply.records = out->records = xcalloc(count, sizeof *out->records);
    out->reply.record_count = count;
    for (size_t i = 0; i < count; i++) {
        const redisReply *record = r->element[2 * i + 1];
        const char       *id = text_at(r, 2 * i);

        if (!id)
            return false;
        if (record->type == REDIS_REPLY_NIL) {
            snprintf(out->records[i].id, sizeof out->records[i].id, "%s", id);
            out->records[i].state = JOB_STATE_COUNT;
        } else if (!read_record(id, record, &out->records[i])) {
            return false;
        }
    }
    return r->type == REDIS_REPLY_ARRAY;
}

static bool as_fences(const redisReply *r, void *to) { return r->type == REDIS_REPLY_ARRAY && read_fences(r, to); }

static bool as_items(const redisReply *r, void *to) { return r->type == REDIS_REPLY_ARRAY && read_items(r, 0, to); }

static bool as_names(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.items = out->items = xcalloc(r->elements, sizeof *out->items);
    out->reply.item_count = r->elements;
    for (size_t i = 0; i < r->elements; i++) {
        out->items[i] = (struct store_item){.id = text_at(r, i), .data = ""};
        if (!out->items[i].id)
            return false;
    }
    return r->type == REDIS_REPLY_ARRAY;
}

static bool as_group(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.group = &out->group;
    return read_fields(r, group_fields, &out->group);
}

static bool as_groups(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.groups = out->groups = xcalloc(r->elements, sizeof *out->groups);
    out->reply.group_count = r->elements;
    for (size_t i = 0; i < r->elements; i++)
        if (!read_fields(r->element[i], group_fields, &out->groups[i]))
            return false;
    return r->type == REDIS_REPLY_ARRAY;
}

#define OF_BULK(member) PLAIN(#member, struct store_bulk, member)
static const struct field bulk_fields[] = {
    OF_BULK(verb),    OF_BULK(is_dry),   OF_BULK(has_ended), OF_BULK(jobs),
    OF_BULK(refused), OF_BULK(begun_ms), OF_BULK(reason),    OF_BULK(is_not_owner),
    {},
};

static bool as_bulk(const redisReply *r, void *to)
{
    struct reply_parts *out = to;

    out->reply.bulk = &out->bulk;
    return read_fields(r, bulk_fields, &out->bulk);
}

static const struct field end_fields[] = {
    {"record", 0, as_record},
    {"data", 0, as_data},
    {"fences", 0, as_fences},
    OF_REPLY(position),
    OF_PARTS(has_output),
    OF_PARTS(is_replaced),
    {},
};

/* A member's id and the fields of its end alternate. */
static bool as_ends(const redisReply *r, void *to)
{
    struct reply_parts *out = to;
    size_t              count = r->elements / 2;

    out->reply.ends = out->ends = xcalloc(count, sizeof *out->ends);
    out->members = xcalloc(count, sizeof *out->members);
    out->reply.end_count = count;
    for (size_t i = 0; i < count; i++) {
        struct reply_parts *m = &out->members[i];

        m->subject = text_at(r, 2 * i);
        if (!m->subject || !read_fields(r->element[2 * i + 1], end_fields, m))
            return false;
        m->reply.answer = m->reply.record || m->is_replaced ? STORE_OK : STORE_GONE;
        out->ends[i] = (struct store_end){m->subject, m->reply.position, m->has_output, m->is_replaced, m->reply, 0};
    }
    return r->type == REDIS_REPLY_ARRAY;
}

/* A field has the name of its member of struct store_reply. `names` are items that have only an id. */
static const struct field reply_fields[] = {
    {"data", 0, as_data},
    {"record", 0, as_record},
    {"records", 0, as_records},
    {"fences", 0, as_fences},
    {"items", 0, as_items},
    {"names", 0, as_names},
    {"group", 0, as_group},
    {"groups", 0, as_groups},
    {"ends", 0, as_ends},
    {"bulk", 0, as_bulk},
    OF_REPLY(has_more),
    OF_REPLY(position),
    OF_REPLY(last_id),
    OF_REPLY(has_forgotten),
    OF_REPLY(has_no_output),
    OF_REPLY(is_drained),
    OF_REPLY(is_repeatable),
    OF_REPLY(must_wait),
    OF_REPLY(workers),
    OF_REPLY(wait_ms),
    OF_REPLY(now_ms),
    OF_REPLY(paused_ms),
    OF_REPLY(idle_slots),
    OF_REPLY(allowed),
    OF_REPLY(left),
    OF_REPLY(waiting),
    OF_REPLY(kept_bytes),
    {},
};

static bool read_named(const redisReply *r, struct reply_parts *out)
{
    return r->elements == 2 && read_fields(r->element[1], reply_fields, out);
}

static bool (*const readers[SCRIPT_COUNT])(const redisReply *r, struct reply_parts *out) = {
#define SCRIPT(name, reader, ...) [SCRIPT_##name] = reader,
#include "common/store/scripts.def"
#undef SCRIPT
};

/* What stands behind the word of an array answer. */
static bool read_rest(const struct call *c, const redisReply *r, struct reply_parts *out)
{
    struct store_reply *reply = &out->reply;

    if (readers[c->script] == read_named)
        return read_named(r, out);
    switch (reply->answer) {
    case STORE_RUN:
    case STORE_MINE:
        return read_attempt(r, out);
    case STORE_TERMINAL: /* this very claim ended the job */
        reply->code = text_at(r, 5);
        reply->detail = text_at(r, 6);
        return read_attempt(r, out) && reply->code && reply->detail;
    case STORE_LATER:
    case STORE_HELD:
    case STORE_RETRYING:
        reply->wait_ms = integer_at(r, 1);
        reply->is_other_tiling = r->elements > 2;
        reply->is_paused = reply->answer == STORE_LATER && integer_at(r, 2) == 1;
        reply->is_limited = reply->answer == STORE_LATER && integer_at(r, 2) == 2;
        reply->was_passed_on = reply->answer == STORE_LATER && integer_at(r, 2) == 3;
        reply->may_move = reply->answer == STORE_LATER && integer_at(r, 2) == 4;
        reply->must_run_alone = reply->answer == STORE_LATER && integer_at(r, 2) == 5;
        reply->awaited = reply->answer == STORE_HELD && r->elements > 3 ? text_at(r, 3) : NULL;
        return reply->wait_ms >= 0;
    case STORE_EXISTS:
        reply->record = &out->record;
        return read_exists(r, &out->record);
    default:
        return readers[c->script](r, out);
    }
}

bool reply_read(const struct call *c, const redisReply *r, struct reply_parts *out)
{
    const redisReply *word = r->type == REDIS_REPLY_ARRAY && r->elements ? r->element[0] : r;
    size_t            answer = 0, count = sizeof words / sizeof *words;

    if (word->type != REDIS_REPLY_STRING)
        return false;
    while (answer < count && strcmp(words[answer], word->str) != 0)
        answer++;
    if (answer == count)
        return false;
    out->reply.answer = (enum store_answer)answer;
    out->subject = c->subject;
    return word == r || read_rest(c, r, out);
}

bool reply_read_notice(const char *id, const redisReply *r, struct reply_parts *out)
{
    const char *epoch = r->type == REDIS_REPLY_ARRAY ? text_at(r, 0) : NULL;

    if (!epoch || !read_job(id, r, out) || !job_state_is_terminal(out->record.state))
        return false;
    out->reply.answer = STORE_OK;
    out->reply.epoch = strtoll(epoch, NULL, 10);
    return true;
}

const char *reply_read_member(const redisReply *r, const struct store_reply *job, struct store_end *end)
{
    const char *group = r->elements >= 7 ? text_at(r, 3) : NULL;

    if (!group || !job_id_is_valid(group))
        return NULL;
    *end = (struct store_end){.id = job->record->id,
                              .position = count_at(r, 5),
                              .previous = count_at(r, 4),
                              .has_output = count_at(r, 6) == 1,
                              .job = *job};
    return group;
}

void reply_free(struct reply_parts *parts)
{
    for (size_t i = 0; i < parts->reply.end_count; i++)
        free(parts->members[i].fences);
    free(parts->members);
    free(parts->ends);
    free(parts->items);
    free(parts->records);
    free(parts->groups);
    free(parts->fences);
}
