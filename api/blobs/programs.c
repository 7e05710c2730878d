/* SPDX-License-Identifier: Apache-2.0 */
/* programs.c - stores uploaded programs, packages and data.
 *
 * A program is a tar archive in a blob named by its SHA-256, so equal programs are stored once. A single file is
 * wrapped in a tar. An archive is validated while it arrives: an unsafe path fails the upload, not a later job.
 *
 * Data differs from a program only in its size limit.
 *
 * Packages are stored and authorized like programs. Only their manifest is read here: decompressing gigabytes would
 * block the event loop, and workers check every entry anyway.
 */
#include "api/blobs/programs.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/auth/quota.h"
#include "api/blobs/package_result.h"
#include "api/blobs/patch.h"
#include "api/gateway.h"
#include "api/http/form.h"
#include "api/http/query.h"
#include "api/input/spill.h"
#include "common/blob/reading.h"
#include "common/store/tally.h"
#include "common/sys/tar.h"
#include "common/sys/untar.h"
#include "kinds/command/spec/manifest.h"

#define SHA256_DIGITS 64

struct archive_kind {
    const char *route, *noun;
};

static const struct archive_kind programs = {"/programs", "program"}, packages = {"/packages", "archive of packages"},
                                 data = {"/data", "data"};

struct upload {
    const struct archive_kind *kind;

    struct request *request;
    struct spill   *spill;            /* owned */
    struct spilled *blob;             /* belongs to spill */
    struct untar   *check;            /* owned: validates a tar; NULL: the body is a single file, or packages */
    struct form    *form;             /* owned */
    const char     *name;             /* of a single file; borrowed */
    uint64_t        size;             /* of the body so far */
    char            id[JOB_ID_BYTES]; /* names its quota reservation; the digest is known too late */

    struct buf      head;     /* of packages: their first MANIFEST_HEAD_BYTES */
    struct manifest manifest; /* zero until the head is complete */

    struct package_result *result; /* owned; NULL: the archive is the body */
    struct patch          *patch;  /* owned; not NULL: the body is a patch */
};

static const struct untar_callbacks no_callbacks = {0};

static enum err check_name(const char *name, struct fault *why)
{
    if (*name && !strchr(name, '/') && strcmp(name, ".") != 0 && strcmp(name, "..") != 0 && strlen(name) < 256)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "name must be a file name without a slash, not '%.60s'", name);
}

static enum err check_size(const struct upload *u, uint64_t size, struct fault *why)
{
    const struct gateway *gw = request_gateway(u->request);

    if (u->kind == &packages)
        return manifest_check_limits(&u->manifest, size, &gw->limits.packages, why);
    if (u->kind == &data && size > gw->limits.upload_max)
        return fault_set(why, ERR_TOO_LARGE,
                         "the data is larger than %llu bytes (MILLRACE_UPLOAD_MAX); split it, or put it in a bucket",
                         (unsigned long long)gw->limits.upload_max);
    if (u->kind == &data || size <= (uint64_t)gw->settings.program_max)
        return ERR_OK;
    return fault_set(why, ERR_TOO_LARGE, "the program is larger than %lld bytes (MILLRACE_PROGRAM_MAX)",
                     (long long)gw->settings.program_max);
}

static enum err read_manifest(struct upload *u, struct fault *why)
{
    enum err e = manifest_parse(u->head.data, u->head.len, &u->manifest, why);

    return e ? e : check_size(u, u->size, why);
}

static enum err add_to_head(struct upload *u, const char *bytes, size_t len, struct fault *why)
{
    size_t missing = MANIFEST_HEAD_BYTES - u->head.len;

    buf_append(&u->head, bytes, len < missing ? len : missing);
    return missing && len >= missing ? read_manifest(u, why) : ERR_OK;
}

static void report_memory(const struct upload *u)
{
    size_t bytes = spill_memory(u->spill) + u->head.len;

    bytes += u->check ? untar_memory(u->check) : 0;
    bytes += u->patch ? patch_memory(u->patch) : 0;
    request_set_memory(u->request, bytes, ERR_BUSY);
}

static enum err append(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct upload *u = ctx;
    enum err       e;

    u->size += len;
    e = check_size(u, u->size, why);
    if (!e && u->kind == &packages)
        e = add_to_head(u, bytes, len, why);
    if (!e && u->check)
        e = untar_feed(u->check, bytes, len, why);
    return e ? e : spill_append(u->blob, bytes, len, why);
}

static enum err take_body(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct upload *u = ctx;

    return u->patch ? patch_add(u->patch, bytes, len, why) : append(u, bytes, len, why);
}

/* Appends the tar header of a single file. Its length does not depend on the size, so it can be reserved first. */
static void write_head(const struct upload *u, struct buf *out)
{
    (void)!tar_begin_file(u->name, u->size, true, 0, tar_to_buf, out);
}

static enum err begin(struct upload *u, struct fault *why)
{
    struct gateway *gw = request_gateway(u->request);
    const char     *type = request_header(u->request, "Content-Type");
    int64_t         length = request_body_length(u->request);
    struct buf      head = {0};
    const char     *sender, *job = request_query(u->request, "result");
    const char     *base = request_query(u->request, "base");
    enum err        e = program_auth_check(u->request, &sender, why);

    if (!e && !gw->blobs)
        e = fault_set(why, ERR_NO_BLOBS, "programs need a blob directory: set MILLRACE_BLOB_DIR");
    if (!e)
        e = query_only(u->request, why);
    if (!e && job)
        return package_result_new(u->request, job, &u->result, why);
    if (!e && base && u->name)
        e = fault_set(why, ERR_PARAM, "a patch gives a tar, so it has no name; leave out base or name");
    if (!e && base)
        u->patch = patch_new(u->request, base);
    if (!e && u->name)
        e = check_name(u->name, why);
    if (!e)
        e = check_size(u, length > 0 ? (uint64_t)length : 0, why);
    if (!e)
        e = form_new_file(type, take_body, u, &u->form, why);
    if (e)
        return e;
    if (u->name)
        write_head(u, &head);
    else if (u->kind != &packages)
        u->check = untar_new(&no_callbacks, NULL);
    e = spill_create(u->spill, NULL, -1, head.len, &u->blob, why);
    buf_free(&head);
    return e;
}

static void start_upload(struct request *r, const struct archive_kind *kind)
{
    struct upload *u = xcalloc(1, sizeof *u);
    struct fault   why;

    u->request = r;
    u->kind = kind;
    u->name = kind == &packages ? NULL : request_query(r, "name");
    u->spill = spill_new(request_gateway(r));
    request_set_state(r, u);
    if (begin(u, &why))
        request_fail_why(r, &why);
    else
        spill_hold_head(u->spill, r);
}

static void put_start(struct request *r) { start_upload(r, &programs); }
static void put_packages_start(struct request *r) { start_upload(r, &packages); }
static void put_data_start(struct request *r) { start_upload(r, &data); }

static void put_body(struct request *r, const char *bytes, size_t len)
{
    struct upload *u = request_state(r);
    struct fault   why;

    if (u->result) {
        request_fail(r, ERR_BODY, "with result, the archive is that job's result; send no body");
    } else if (form_feed(u->form, bytes, len, &why)) {
        request_fail_why(r, &why);
    } else {
        report_memory(u);
        spill_pace_body(u->spill, r);
    }
}

static enum err put_in_blob(void *ctx, const void *bytes, size_t len)
{
    struct fault why;

    return spill_append(ctx, bytes, len, &why);
}

/* Completes the tar around a single file, or checks an uploaded archive. */
static enum err complete(struct upload *u, struct fault *why)
{
    struct buf head = {0};
    enum err   e;

    if (u->kind == &packages)
        return u->head.len < MANIFEST_HEAD_BYTES ? read_manifest(u, why) : ERR_OK; /* else add_to_head has read it */
    if (u->check)
        return untar_end(u->check, why);
    write_head(u, &head);
    spill_set_head(u->blob, head.data);
    buf_free(&head);
    e = tar_end_file(u->size, put_in_blob, u->blob);
    if (!e)
        e = tar_end(put_in_blob, u->blob);
    return e ? fault_set(why, e, "the %s cannot be stored", u->kind->noun) : ERR_OK;
}

void program_answer(struct request *r, int status, const struct blob_info *info)
{
    struct buf body = {0};

    buf_printf(&body, "{\"id\":\"%s\",\"size\":%lld}\n", info->sha256, (long long)info->size);
    request_answer(r, status, "application/json", &body);
}

struct stored {
    struct request  *request;
    const char      *route;
    struct blob_info info;
};

/* 201 or 200 from the sender's view: an equal upload by another key is not revealed. */
static void on_noted(void *ctx, enum err e, const struct fault *why, bool was_known)
{
    struct stored *s = ctx;
    bool           is_new = !s->info.was_there || (!was_known && access_program_sender(request_caller(s->request)));
    char           path[SHA256_DIGITS + 16];

    request_gateway(s->request)->submits--;
    if (e) {
        request_fail_why(s->request, why);
    } else {
        snprintf(path, sizeof path, "%s/%s", s->route, s->info.sha256);
        request_add_header(s->request, "Location", path);
        program_answer(s->request, is_new ? 201 : 200, &s->info);
    }
    free(s);
}

void program_answer_stored(struct request *r, const char *route, const struct blob_info *info)
{
    const struct stored stored = {r, route, *info};
    char                name[BLOB_NAME_BYTES];

    blob_name_digest(name, info->sha256);
    request_gateway(r)->submits++;
    blob_add_sender(request_gateway(r)->blobs, name, request_caller(r)->name, on_noted,
                    xmemdup(&stored, sizeof stored));
}

static void on_stored(void *ctx, enum err e, const struct fault *why)
{
    struct upload          *u = ctx;
    const char             *name;
    const struct blob_info *info = e ? NULL : spill_info(u->spill, 0, &name);

    request_gateway(u->request)->submits--;
    if (e || info->was_there)
        quota_release(request_gateway(u->request), request_caller(u->request), u->id);
    if (e) {
        request_fail_why(u->request, why);
        return;
    }
    store_tally(request_gateway(u->request)->store, request_caller(u->request)->name, USE_INPUT_BYTES,
                (int64_t)u->size);
    program_answer_stored(u->request, u->kind->route, info);
}

static void on_admitted(void *ctx, const struct denial *denial)
{
    struct upload *u = ctx;

    if (denial) {
        request_gateway(u->request)->submits--;
        quota_refuse(u->request, denial);
    } else {
        spill_seal_by_digest(u->spill, on_stored, u);
    }
}

/* A short patch can make a tar with very many names, which the check keeps. */
static enum err append_patched(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct upload *u = ctx;
    enum err       e = append(u, bytes, len, why);

    report_memory(u);
    return e ? e : patch_check_budget(u->patch, 0, why);
}

/* All of the archive has been appended, unless there is an error. */
static void on_appended(void *ctx, enum err e, const struct fault *why)
{
    struct upload *u = ctx;
    struct fault   own;

    if (e || complete(u, &own)) {
        spill_drop(u->spill);
        request_fail_why(u->request, e ? why : &own);
        return;
    }
    request_gateway(u->request)->submits++;
    job_id_new(u->id);
    quota_admit_upload(u->request, u->id, (int64_t)u->size, on_admitted, u);
}

/* Space is freed only for a body (space.h), so on a full disk the client has to send the whole program. */
static enum err check_patch(const struct upload *u, struct fault *why)
{
    const struct gateway *gw = request_gateway(u->request);
    uint64_t              size = 0;
    enum err              e = patch_measure(u->patch, &size, why);

    if (!e)
        e = check_size(u, size, why);
    if (!e && blob_lack(gw->blobs, (int64_t)size + gw->announced_bytes).with_reserve)
        e = fault_set(why, ERR_DISK_FULL, "there is too little space to apply a patch; send the whole program");
    return e;
}

static void put_end(struct request *r)
{
    struct upload *u = request_state(r);
    struct fault   why;
    enum err       e;

    if (u->result) {
        package_result_store(u->result);
        return;
    }
    e = form_end(u->form, &why);
    if (!e && u->patch)
        e = check_patch(u, &why);
    if (!e && u->patch)
        patch_apply(u->patch, (struct patch_target){append_patched, on_appended, u, u->spill});
    else
        on_appended(u, e, &why);
}

static void put_gone(struct request *r)
{
    struct upload *u = request_state(r);

    spill_free(u->spill);
    package_result_free(u->result);
    patch_free(u->patch);
    untar_free(u->check);
    form_free(u->form);
    buf_free(&u->head);
    free(u);
}

const struct handler program_put_handler = {put_start, put_body, put_end, put_gone};
const struct handler packages_put_handler = {put_packages_start, put_body, put_end, put_gone};
const struct handler data_put_handler = {put_data_start, put_body, put_end, put_gone};

struct search {
    struct gateway *gw;
    char            id[SHA256_DIGITS + 1];
    blob_done_fn   *done;
    void           *ctx;
};

static void report_missing(const char *id, blob_done_fn *done, void *ctx)
{
    struct fault why;

    done(ctx, fault_set(&why, ERR_NO_BLOB, "the fleet has no program %.64s; PUT /programs sends it", id), &why, NULL);
}

static void on_found(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct search *s = ctx;

    s->gw->submits--;
    if (blob_is_unreachable(e))
        s->done(s->ctx, e, why, NULL);
    else if (e || strcmp(found->info.sha256, s->id) != 0)
        report_missing(s->id, s->done, s->ctx);
    else
        s->done(s->ctx, ERR_OK, NULL, &found->info);
    free(s);
}

void program_find(struct request *r, const char *id, bool skips_older, blob_done_fn *done, void *ctx)
{
    struct search           search = {.gw = request_gateway(r), .done = done, .ctx = ctx};
    char                    name[BLOB_NAME_BYTES];
    const struct blob_query query = {name, access_program_sender(request_caller(r)), .is_renewing = true,
                                     .skips_older = skips_older};

    if (!search.gw->blobs || strlen(id) != SHA256_DIGITS || id[strspn(id, "0123456789abcdef")]) {
        report_missing(id, done, ctx);
        return;
    }
    blob_name_digest(name, id);
    memcpy(search.id, id, sizeof search.id);
    search.gw->submits++;
    blob_look_up(search.gw->blobs, &query, on_found, xmemdup(&search, sizeof search));
}

/* One spare byte, so that an overlong id stays invalid. */
static void read_id(const struct request *r, char id[static SHA256_DIGITS + 2])
{
    snprintf(id, SHA256_DIGITS + 2, "%s", request_segment(r));
    for (char *c = id; *c; c++)
        *c = (char)tolower((unsigned char)*c);
}

static void answer_lookup(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct request            *r = ctx;
    const struct handler      *handler = request_route(r)->handler;
    const struct archive_kind *kind = handler == &packages_get_handler ? &packages
                                      : handler == &data_get_handler   ? &data
                                                                       : &programs;
    struct fault               missing;
    char                       id[SHA256_DIGITS + 2];

    if (info) {
        program_answer(r, 200, info);
        return;
    }
    read_id(r, id);
    fault_set(&missing, ERR_NOT_FOUND, "there is no %s '%.64s'; upload it with PUT %s", kind->noun, id, kind->route);
    request_fail_why(r, e == ERR_NO_BLOB ? &missing : why);
}

static void get_end(struct request *r)
{
    char id[SHA256_DIGITS + 2];

    read_id(r, id);
    program_find(r, id, true, answer_lookup, r);
}

const struct handler program_get_handler = {NULL, NULL, get_end, NULL};
const struct handler packages_get_handler = {NULL, NULL, get_end, NULL};
const struct handler data_get_handler = {NULL, NULL, get_end, NULL};
