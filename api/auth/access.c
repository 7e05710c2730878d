/* SPDX-License-Identifier: Apache-2.0 */
/* access.c - the table of rules, and the checks of who sent a job. */
#include "api/auth/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "common/job/blobname.h"

enum scope { NONE, OWN, ALL };
enum resource { NOTHING, JOB, GROUP, BULK, SCHEDULE, BLOB }; /* what the path names */

static const struct rule {
    enum scope    scopes[ROLE_COUNT]; /* submit, read, admin, worker */
    enum resource resource;
} rules[ACCESS_COUNT] = {
    [ACCESS_UNSET] = {{NONE, NONE, ALL, NONE}, NOTHING},
    [ACCESS_OPEN] = {{ALL, ALL, ALL, ALL}, NOTHING},
    [ACCESS_FLEET] = {{ALL, ALL, ALL, NONE}, NOTHING},
    [ACCESS_WATCH] = {{NONE, ALL, ALL, NONE}, NOTHING},
    [ACCESS_OPERATE] = {{NONE, NONE, ALL, NONE}, NOTHING},
    [ACCESS_SUBMIT] = {{OWN, NONE, ALL, NONE}, NOTHING},
    [ACCESS_LIST] = {{OWN, ALL, ALL, NONE}, NOTHING},
    [ACCESS_BULK] = {{OWN, NONE, ALL, NONE}, NOTHING},
    [ACCESS_SEE_JOB] = {{OWN, ALL, ALL, NONE}, JOB},
    [ACCESS_CHANGE_JOB] = {{OWN, NONE, ALL, NONE}, JOB},
    [ACCESS_SEE_GROUP] = {{OWN, ALL, ALL, NONE}, GROUP},
    [ACCESS_CHANGE_GROUP] = {{OWN, NONE, ALL, NONE}, GROUP},
    [ACCESS_SEE_BULK] = {{OWN, ALL, ALL, NONE}, BULK},
    [ACCESS_SEE_SCHEDULE] = {{OWN, ALL, ALL, NONE}, SCHEDULE},
    [ACCESS_CHANGE_SCHEDULE] = {{OWN, NONE, ALL, NONE}, SCHEDULE},
    [ACCESS_UPLOAD] = {{OWN, NONE, ALL, ALL}, NOTHING},
    [ACCESS_SEE_BLOB] = {{OWN, ALL, ALL, ALL}, BLOB},
    [ACCESS_CHANGE_BLOB] = {{OWN, NONE, ALL, ALL}, BLOB},
    [ACCESS_LIST_BLOBS] = {{NONE, ALL, ALL, ALL}, NOTHING},
    [ACCESS_PUT_RESULT] = {{NONE, NONE, ALL, ALL}, NOTHING},
};

static enum scope scope_of(const struct request *r)
{
    return rules[request_route(r)->access].scopes[request_caller(r)->role];
}

enum err access_check(const struct request *r, struct fault *why)
{
    const struct route *route = request_route(r);
    struct buf          roles = {0};

    if (scope_of(r) != NONE)
        return ERR_OK;
    for (enum role role = 0; role < ROLE_COUNT; role++)
        if (rules[route->access].scopes[role] != NONE)
            buf_printf(&roles, "%s'%s'", roles.len ? " or " : "", role_name(role));
    fault_set(why, ERR_NOT_ALLOWED, "the role of this key is '%s'; ask the operator for a key with the role %s%s%s",
              role_name(request_caller(r)->role), roles.data, route->instead ? ", or " : "",
              route->instead ? route->instead : "");
    buf_free(&roles);
    return ERR_NOT_ALLOWED;
}

const char *access_sole_sender(const struct caller *c) { return c->role == ROLE_SUBMIT ? c->name : NULL; }

void access_new_id(const struct request *r, char out[JOB_ID_BYTES])
{
    const char *name = request_caller(r)->name;

    owned_id_new(name ? name : "", out);
}

void access_own_key(const struct caller *c, char key[IDEMPOTENCY_BYTES])
{
    char digest[65];

    if (!*key || c->shares_idempotency)
        return;
    digest_hex((struct digest_part[]){{c->name, strlen(c->name) + 1}, {key, strlen(key)}}, 2, digest);
    snprintf(key, IDEMPOTENCY_BYTES, "own:%s", digest);
}

bool access_has_id(const struct caller *c, const char *id)
{
    return !access_sole_sender(c) || owned_id_is_of(access_sole_sender(c), id);
}

const char *access_program_sender(const struct caller *c) { return c->is_recalled ? NULL : access_sole_sender(c); }

/* Checks that jobs belong to a sender, one record at a time. */
struct check {
    struct store *store;
    char         *sender;       /* owned */
    char (*jobs)[JOB_ID_BYTES]; /* owned */
    size_t     count, next;
    access_fn *fn;
    void      *ctx;
};

static void check_next(struct check *k, bool is_own);

static void finish(struct check *k, enum store_answer answer)
{
    k->fn(k->ctx, answer);
    free(k->sender);
    free(k->jobs);
    free(k);
}

static void on_record(void *ctx, const struct store_reply *reply)
{
    struct check *k = ctx;
    const char   *actual = reply->answer == STORE_OK ? reply->record->options[JOB_OPTION_sender] : NULL;

    if (reply->answer != STORE_OK)
        finish(k, reply->answer);
    else
        check_next(k, actual && !strcmp(actual, k->sender));
}

/* is_own: false if an id has already shown that something is another sender's. */
static void check_next(struct check *k, bool is_own)
{
    if (!is_own)
        finish(k, STORE_GONE);
    else if (k->next == k->count)
        finish(k, STORE_OK);
    else
        store_get(store_held(k->store), k->jobs[k->next++], false, on_record, k);
}

static struct check *check_new(const struct gateway *gw, const char *sender, size_t capacity, access_fn *fn, void *ctx)
{
    struct check *k = xcalloc(1, sizeof *k);

    *k = (struct check){.store = gw->store, .sender = xstrdup(sender), .fn = fn, .ctx = ctx};
    k->jobs = xcalloc(capacity, sizeof *k->jobs);
    return k;
}

/* False if the blob's name shows that it is not the sender's. For a result, adds its job to k. */
static bool is_own_blob(struct check *k, const char *name)
{
    if (!blob_name_is_valid(name))
        return false;
    if (strlen(name) < JOB_ID_BYTES)
        return owned_id_is_of(k->sender, name);
    memcpy(k->jobs[k->count++], name, JOB_ID_BYTES - 1);
    return true;
}

void access_use_blobs(const struct gateway *gw, const struct caller *c, const char *const *names, size_t count,
                      access_fn *fn, void *ctx)
{
    struct check *k = check_new(gw, access_sole_sender(c) ? access_sole_sender(c) : "", count + 1, fn, ctx);
    bool          is_own = true;

    for (size_t i = 0; i < count && is_own && access_sole_sender(c); i++)
        is_own = blob_name_is_program(names[i]) || is_own_blob(k, names[i]);
    check_next(k, is_own);
}

void access_use_dependencies(const struct gateway *gw, const struct caller *c, const char *ids, access_fn *fn,
                             void *ctx)
{
    size_t        len = strlen(ids); /* an id and its comma take JOB_ID_BYTES */
    struct check *k = check_new(gw, access_sole_sender(c), len / JOB_ID_BYTES + 2, fn, ctx);

    for (size_t at = 0; at + JOB_ID_BYTES - 1 <= len; at += JOB_ID_BYTES) {
        memcpy(k->jobs[k->count], ids + at, JOB_ID_BYTES - 1);
        if (!owned_id_is_of(k->sender, k->jobs[k->count])) /* else it is one of the sender's groups */
            k->count++;
    }
    check_next(k, true);
}

static void answer_no_own_job(struct request *r, const char *id)
{
    answer_no_job_of(r, id, access_sole_sender(request_caller(r)));
}

static void refuse(struct request *r)
{
    static void (*const answers[])(struct request * r, const char *id) = {[JOB] = answer_no_own_job,
                                                                          [GROUP] = answer_no_group,
                                                                          [BULK] = answer_no_act,
                                                                          [SCHEDULE] = answer_no_schedule,
                                                                          [BLOB] = answer_no_blob};

    request_log_refused(r, ERR_NOT_FOUND);
    answers[rules[request_route(r)->access].resource](r, request_segment(r));
}

static void on_checked(void *ctx, enum store_answer answer)
{
    struct request *r = ctx;

    if (answer == STORE_OK)
        request_route(r)->handler->end(r);
    else if (answer == STORE_GONE)
        refuse(r);
    else
        answer_store_error(r, answer);
}

bool access_names_group(const struct request *r)
{
    enum access access = request_route(r)->access;

    return rules[access].resource == GROUP ||
           (access == ACCESS_SUBMIT && !strncmp(request_route(r)->path, "/groups/", 8));
}

void access_end(struct request *r)
{
    enum resource resource = rules[request_route(r)->access].resource;
    const char   *id = request_segment(r);
    struct check *k;

    if (scope_of(r) != OWN || resource == NOTHING || (resource != BLOB && !job_id_is_valid(id))) {
        request_route(r)->handler->end(r); /* the handler reports a malformed id */
        return;
    }
    k = check_new(request_gateway(r), access_sole_sender(request_caller(r)), 1, on_checked, r);
    if (resource == JOB)
        memcpy(k->jobs[k->count++], id, JOB_ID_BYTES);
    check_next(k, resource == JOB || (resource == BLOB ? is_own_blob(k, id) : access_has_id(request_caller(r), id)));
}
