/* SPDX-License-Identifier: Apache-2.0 */
/* create.c - POST /groups: reads a group's settings from the query or a JSON body, and creates the group. */
#include "api/groups/create.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/callbacks/callbacks.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/group_json.h"
#include "common/amount.h"
#include "common/textfile.h"

#define BODY_MAX_BYTES 65536
#define ON_FAIL_MAX 1000000000

enum setting { NAME, CALLBACK, ON_FAIL, DESCRIPTION, RETAIN, SIZE, SETTING_COUNT };

static const struct {
    const char *name;
    bool        may_be_number; /* in a JSON body */
} settings[SETTING_COUNT] = {
    [NAME] = {"name", false},    [CALLBACK] = {"callback", false}, [ON_FAIL] = {"on_fail", false},
    [RETAIN] = {"retain", true}, [SIZE] = {"size", true},          [DESCRIPTION] = {"description", false},
};

struct creation {
    struct buf  body;
    json_t     *document;             /* owned: the body, if it is a JSON object */
    const char *given[SETTING_COUNT]; /* borrowed from the query or the document; NULL: not given */
};

static void on_start(struct request *r) { request_set_state(r, xcalloc(1, sizeof(struct creation))); }

static void on_body(struct request *r, const char *bytes, size_t len)
{
    struct creation *c = request_state(r);

    if (c->body.len + len > BODY_MAX_BYTES)
        request_fail(r, ERR_TOO_LARGE, "a group takes a small body: {\"name\":TEXT,\"on_fail\":TEXT}");
    else
        buf_append(&c->body, bytes, len);
    request_set_memory(r, c->body.len, ERR_BUSY);
}

static enum err read_member(struct creation *c, enum setting setting, struct fault *why)
{
    const char *name = settings[setting].name;
    json_t     *value = json_object_get(c->document, name);

    if (settings[setting].may_be_number && json_is_integer(value)) {
        value = json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(value));
        json_object_set_new(c->document, name, value);
    }
    if (value && !json_is_string(value) && !json_is_null(value))
        return fault_set(why, ERR_JSON, "\"%s\" is to be a text, in quotes", name);
    c->given[setting] = json_string_value(value);
    return ERR_OK;
}

/* The query wins over the body. A body that is no JSON object has never meant anything here, and is ignored. */
static enum err read_given(struct request *r, struct creation *c, struct fault *why)
{
    json_error_t error;
    enum err     e = ERR_OK;

    textfile_plain(&c->body);
    if (c->body.data[strspn(c->body.data, " \t\n")] == '{') {
        c->document = json_loadb(c->body.data, c->body.len, JSON_REJECT_DUPLICATES, &error);
        if (!c->document)
            return fault_set(why, ERR_JSON, "the body is no JSON object: %.120s", error.text);
    }
    for (int i = 0; i < SETTING_COUNT && !e; i++) {
        e = read_member(c, (enum setting)i, why);
        if (request_query(r, settings[i].name))
            c->given[i] = request_query(r, settings[i].name);
    }
    return e;
}

static enum err read_text(const struct creation *c, enum setting setting, size_t max, const char **out,
                          struct fault *why)
{
    *out = c->given[setting] ? c->given[setting] : "";
    if (strlen(*out) <= max)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s has %zu bytes; at most %zu are taken", settings[setting].name, strlen(*out),
                     max);
}

/* After how many failed jobs the others are cancelled; 0: they go on. */
static enum err read_on_fail(const char *text, int64_t *out, struct fault *why)
{
    *out = 0;
    if (!text || !strcmp(text, "continue"))
        return ERR_OK;
    *out = !strcmp(text, "stop") ? 1 : strspn(text, "0123456789") == strlen(text) ? strtoll(text, NULL, 10) : 0;
    if (*out >= 1 && *out <= ON_FAIL_MAX)
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "on_fail is '%.40s'; it can be continue, stop, or a number of failed jobs up to %d", text,
                     ON_FAIL_MAX);
}

static enum err read_size(const char *text, int64_t *out, struct fault *why)
{
    if (!text || (amount_read(text, UNIT_COUNT, out) && *out >= 1 && *out <= ARRAY_MAX))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "size must be a whole number from 1 to %d, not '%.40s'", ARRAY_MAX, text);
}

static enum err read_retain(const struct gateway *gw, const char *text, struct store_group *group, struct fault *why)
{
    int64_t            usual = gw->settings.retention_s, seconds = 0;
    int64_t            max = gw->settings.retain_max_s > usual ? gw->settings.retain_max_s : usual;
    struct amount_text longest = amount_format(max, UNIT_SECONDS);

    if (text && (!amount_read(text, UNIT_SECONDS, &seconds) || seconds > max))
        return fault_set(why, ERR_PARAM,
                         "retain must be a duration of up to %s (MILLRACE_RETAIN_MAX_SECONDS), not '%.40s'",
                         longest.text, text);
    group->retain_ms = text ? seconds * 1000 : -1;
    return ERR_OK;
}

static enum err read_group(struct request *r, const struct creation *c, struct store_group *out, struct fault *why)
{
    const char *callback = c->given[CALLBACK], *sender = request_caller(r)->name;

    out->callback = callback ? callback : "";
    out->sender = sender ? sender : "";
    if (read_on_fail(c->given[ON_FAIL], &out->on_fail, why) || read_text(c, NAME, GROUP_NAME_BYTES, &out->name, why) ||
        read_text(c, DESCRIPTION, GROUP_DESCRIPTION_BYTES, &out->description, why) ||
        read_size(c->given[SIZE], &out->size, why) || read_retain(request_gateway(r), c->given[RETAIN], out, why))
        return why->err;
    return callback ? callback_check(request_gateway(r), callback, why) : ERR_OK;
}

/* Hashes what a repeat must agree in. */
static void digest_given(const struct creation *c, char out[65])
{
    struct digest_part parts[SETTING_COUNT];

    for (int i = 0; i < SETTING_COUNT; i++) {
        const char *text = c->given[i] ? c->given[i] : "";

        parts[i] = (struct digest_part){text, strlen(text) + 1};
    }
    digest_hex(parts, SETTING_COUNT, out);
}

static void on_made(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};
    char            path[64];

    if (reply->answer == STORE_MISMATCH) {
        request_fail(r, ERR_KEY_REUSED, "this Idempotency-Key was used for a group with other settings");
    } else if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
    } else {
        snprintf(path, sizeof path, "/groups/%s", reply->group->id);
        request_add_header(r, "Location", path);
        group_to_json(request_gateway(r), request_prefix(r), reply->group->id, reply->group, &body);
        request_answer(r, 201, "application/json", &body);
    }
}

static void on_end(struct request *r)
{
    struct creation   *c = request_state(r);
    char               id[JOB_ID_BYTES], key[IDEMPOTENCY_BYTES] = "", digest[65];
    struct store_group group = {.id = id};
    struct fault       why;

    if (query_only(r, &why) || read_given(r, c, &why) || read_group(r, c, &group, &why) ||
        request_copy_header(r, "Idempotency-Key", key, sizeof key, &why) ||
        store_check_safe(request_gateway(r)->store, &why)) {
        request_fail_why(r, &why);
        return;
    }
    access_new_id(r, id);
    access_own_key(request_caller(r), key);
    digest_given(c, digest);
    store_group_make(store_held(request_gateway(r)->store), &group, key, digest, on_made, r);
}

static void on_gone(struct request *r)
{
    struct creation *c = request_state(r);

    buf_free(&c->body);
    json_decref(c->document);
    free(c);
}

const struct handler group_post_handler = {on_start, on_body, on_end, on_gone};
