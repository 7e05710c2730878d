/* SPDX-License-Identifier: Apache-2.0 */
/* blobs.c - blobs by name: uploaded once, read, listed, removed.
 *
 *   PUT /blobs[?sha256=HEX]          an input under a new name
 *   PUT /blobs/NAME                  a result, from a worker that shares no directory with us
 *   GET, HEAD, DELETE /blobs/NAME
 *   GET /blobs?prefix=UUID           names and sizes
 *
 * What is uploaded may come inside a form. A blob is any bytes; what they mean is looked at where they are used. It
 * never changes, so its checksum is a strong ETag.
 */
#include "api/blobs/blobs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/auth/quota.h"
#include "api/gateway.h"
#include "api/http/form.h"
#include "api/http/range.h"
#include "api/input/spill.h"
#include "api/queue/spares.h"
#include "api/reply/blob_stream.h"
#include "api/reply/errors.h"
#include "common/checksum.h"
#include "common/job/job.h"
#include "common/store/tally.h"

#define SHA256_DIGITS 64

/* The blob store, or NULL after the refusal was given. */
static struct blob_store *store_of(struct request *r)
{
    struct gateway *gw = request_gateway(r);

    if (!gw->blobs)
        request_fail(r, ERR_NO_BLOBS, "it has no MILLRACE_BLOB_DIR: large inputs are refused");
    else if (blob_has_bucket(gw->blobs))
        request_add_header(r, BLOB_BUCKET_HEADER, "1");
    return gw->blobs;
}

static void fail_blob(struct request *r, const struct fault *why)
{
    if (why->err == ERR_NO_BLOB)
        answer_no_blob(r, request_segment(r));
    else
        request_fail_why(r, why);
}

static void add_etag(struct request *r, const struct blob_info *info, char etag[static CHECKSUM_BYTES + 2])
{
    snprintf(etag, CHECKSUM_BYTES + 2, "\"%s\"", info->sum);
    request_add_header(r, "ETag", etag);
}

/* ---- PUT ------------------------------------------------------------------------ */

struct upload {
    struct request  *request;
    struct gateway  *gw;
    struct spill    *spill; /* owned */
    struct spilled  *blob;  /* belongs to spill */
    struct form     *form;  /* owned */
    struct checksum *sum;                   /* owned: of a blob that names itself, whose name may be taken */
    char             name[BLOB_NAME_BYTES]; /* "" for a new one */
    char             id[JOB_ID_BYTES];      /* of a new one */
    char             sha256[SHA256_DIGITS + 1];
    int64_t          size;
};

static enum err take_parameter(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct upload *u = ctx;

    if (strcmp(name, "sha256") != 0 || *u->name)
        return fault_set(why, ERR_PARAM, "this call has no parameter '%.60s'", name);
    if (strlen(value) != SHA256_DIGITS || value[strspn(value, "0123456789abcdefABCDEF")])
        return fault_set(why, ERR_PARAM, "sha256 is to be %d hexadecimal digits", SHA256_DIGITS);
    memcpy(u->sha256, value, SHA256_DIGITS + 1);
    return ERR_OK;
}

/* Only names of results are chosen by who uploads: those of inputs are ours to give. */
static enum err take_name(struct upload *u, struct fault *why)
{
    const char *name = request_segment(u->request);

    if (!*name)
        return ERR_OK;
    if (!blob_name_is_valid(name) || strlen(name) < JOB_ID_BYTES)
        return fault_set(why, ERR_PARAM, "'%.100s' is no name of a result; PUT /blobs gives an input its name", name);
    memcpy(u->name, name, strlen(name) + 1);
    return ERR_OK;
}

static uint64_t size_max(const struct upload *u)
{
    return *u->name ? u->gw->limits.result_max + RESULT_HEADER_MAX : u->gw->limits.upload_max;
}

static enum err check_size(const struct upload *u, int64_t size, struct fault *why)
{
    if (!size)
        return fault_set(why, ERR_BODY, "the body is empty; a blob has at least one byte");
    if (size > 0 && (uint64_t)size > size_max(u))
        return fault_set(why, ERR_TOO_LARGE, "the blob has %lld bytes or more; at most %llu are taken", (long long)size,
                         (unsigned long long)size_max(u));
    return quota_check_size(request_caller(u->request), size, why);
}

/* The next bytes of the blob. */
static enum err append(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct upload *u = ctx;
    enum err       e;

    u->size += (int64_t)len;
    e = check_size(u, u->size, why);
    if (!e)
        e = spill_append(u->blob, bytes, len, why);
    if (!e && u->sum)
        checksum_add(u->sum, bytes, len);
    return e;
}

static enum err begin_upload(struct upload *u, struct fault *why)
{
    const char *type = request_header(u->request, "Content-Type");
    int64_t     length = form_is_announced(type) ? -1 : request_body_length(u->request);
    enum err    e = take_name(u, why);

    if (!e)
        e = request_each_query(u->request, take_parameter, u, why);
    if (!e)
        e = form_new_file(type, append, u, &u->form, why);
    if (!e)
        e = check_size(u, length, why);
    access_new_id(u->request, u->id);
    if (!e)
        e = spill_create(u->spill, *u->name ? u->name : u->id, length, 0, &u->blob, why);
    if (!e && *u->name)
        u->sum = checksum_new();
    return e;
}

static void put_start(struct request *r)
{
    struct upload *u;
    struct fault   why;

    if (!store_of(r))
        return;
    u = xcalloc(1, sizeof *u);
    u->request = r;
    u->gw = request_gateway(r);
    u->spill = spill_new(u->gw);
    request_set_state(r, u);
    if (begin_upload(u, &why))
        request_fail_why(r, &why);
    else
        spill_hold_head(u->spill, r);
}

static void put_body(struct request *r, const char *bytes, size_t len)
{
    struct upload *u = request_state(r);
    struct fault   why;

    if (form_feed(u->form, bytes, len, &why)) {
        request_fail_why(r, &why);
        return;
    }
    request_set_memory(r, spill_memory(u->spill), ERR_BUSY);
    spill_pace_body(u->spill, r);
}

static void answer_created(struct upload *u, const char *name, const struct blob_info *info)
{
    struct buf body = {0};
    char       etag[CHECKSUM_BYTES + 2], path[BLOB_NAME_BYTES + 8];

    snprintf(path, sizeof path, "/blobs/%s", name);
    request_add_header(u->request, "Location", path);
    add_etag(u->request, info, etag);
    buf_printf(&body, "{\"id\":\"%s\",\"size\":%lld,\"etag\":\"%s\"}\n", name, (long long)info->size, info->sum);
    request_answer(u->request, 201, "application/json", &body);
}

/* The blob that has the name already may be this very one: a worker that did not hear our answer asks again. */
static void on_existing(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct upload *u = ctx;
    char           sum[CHECKSUM_BYTES];
    struct fault   taken;

    u->gw->submits--;
    checksum_hex(u->sum, sum);
    fault_set(&taken, ERR_WRONG_STATE, "there is a blob %s already", u->name);
    if (!e && found->info.size == u->size && !strcmp(found->info.sum, sum))
        answer_created(u, u->name, &found->info);
    else
        request_fail_why(u->request, blob_is_unreachable(e) ? why : &taken);
}

static void on_uploaded(void *ctx, enum err e, const struct fault *why)
{
    struct upload          *u = ctx;
    const struct blob_info *info;
    const char             *name;

    u->gw->submits--;
    if (e)
        quota_release(u->gw, request_caller(u->request), u->id);
    if (e == ERR_WRONG_STATE && u->sum) {
        u->gw->submits++;
        blob_look_up(u->gw->blobs, &(struct blob_query){.name = u->name}, on_existing, u);
    } else if (e) {
        request_fail_why(u->request, why);
    } else {
        info = spill_info(u->spill, 0, &name);
        spill_keep(u->spill);
        store_tally(u->gw->store, request_caller(u->request)->name, USE_INPUT_BYTES, *u->name ? 0 : u->size);
        answer_created(u, name, info);
    }
}

static void on_room(void *ctx, const struct denial *no)
{
    struct upload *u = ctx;

    if (no) {
        u->gw->submits--;
        quota_refuse(u->request, no);
    } else {
        spill_seal(u->spill, *u->sha256 ? u->sha256 : NULL, on_uploaded, u);
    }
}

static void put_end(struct request *r)
{
    struct upload *u = request_state(r);
    struct fault   why;

    if (form_end(u->form, &why) || check_size(u, u->size, &why)) {
        request_fail_why(r, &why);
        return;
    }
    u->gw->submits++;
    if (*u->name) /* a result counts for the owner of its job */
        on_room(u, NULL);
    else
        quota_admit_upload(r, u->id, u->size, on_room, u);
}

static void put_gone(struct request *r)
{
    struct upload *u = request_state(r);

    if (!u)
        return;
    spill_free(u->spill);
    checksum_free(u->sum);
    form_free(u->form);
    free(u);
}

const struct handler blob_put_handler = {put_start, put_body, put_end, put_gone};

/* ---- GET, HEAD ---------------------------------------------------------------------- */

static bool choose_range(struct request *r, const struct blob_info *info, struct range *out)
{
    char text[CHECKSUM_BYTES + 2];

    snprintf(text, sizeof text, "%lld", (long long)info->head);
    if (info->head)
        request_add_header(r, BLOB_HEAD_HEADER, text);
    snprintf(text, sizeof text, "\"%s\"", info->sum);
    return request_range(r, (uint64_t)info->size, text, out);
}

/* A blob on its way to a client. */
struct download {
    struct request     *request; /* NULL: it has been refused */
    struct blob_store  *blobs;
    char                name[BLOB_NAME_BYTES + 1]; /* one spare byte, so that an overlong name stays invalid */
    bool                is_whole;
    int                 fd;     /* owned: of a blob in the directory, else -1 */
    struct blob_reader *reader; /* owned: of one in the bucket */
    struct blob_info    info;
    struct range        range;
};

static enum err open_download(void *ctx, struct fault *why)
{
    struct download *d = ctx;
    enum err         e = blob_open(d->blobs, d->name, &d->fd, &d->info, why);

    if (e != ERR_NO_BLOB || !blob_has_bucket(d->blobs))
        return e;
    e = blob_reader_open(d->blobs, d->name, d->is_whole, &d->reader, why);
    if (!e)
        d->info = *blob_reader_info(d->reader);
    return e;
}

static int64_t read_download(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct download *d = ctx;
    struct fault     why;

    return blob_reader_read(d->reader, (int64_t)(d->range.from + offset), out, len, &why) ? -1 : (int64_t)len;
}

static void close_download(void *ctx)
{
    struct download *d = ctx;

    blob_close(d->blobs, d->fd);
    blob_reader_free(d->reader);
    free(d);
}

static void refuse_download(void *ctx, const struct fault *why)
{
    struct download *d = ctx;

    if (!d->request)
        return;
    request_gateway(d->request)->submits--;
    fail_blob(d->request, why);
    d->request = NULL;
}

static void on_download(void *ctx, enum err e, const struct fault *why)
{
    struct download *d = ctx;

    if (e)
        refuse_download(d, why);
    else
        request_gateway(d->request)->submits--;
    if (e || !choose_range(d->request, &d->info, &d->range)) {
        close_download(d);
    } else if (d->reader) {
        answer_blob_stream(d->request, d->range.status, "application/octet-stream",
                           (int64_t)(d->range.to - d->range.from),
                           &(struct blob_source){d, read_download, close_download});
    } else {
        answer_blob_file(d->request, &d->range, "application/octet-stream", d->fd);
        free(d);
    }
}

static void get_end(struct request *r)
{
    struct blob_store *blobs = store_of(r);
    struct download   *d;

    if (!blobs)
        return;
    d = xmalloc(sizeof *d);
    *d = (struct download){.request = r, .blobs = blobs, .is_whole = !request_is_head(r), .fd = -1};
    snprintf(d->name, sizeof d->name, "%s", request_segment(r));
    request_gateway(r)->submits++;
    blob_try(blobs, open_download, refuse_download, on_download, d);
}

const struct handler blob_get_handler = {NULL, NULL, get_end, NULL};

/* ---- GET ?prefix= ------------------------------------------------------------------- */

static void on_listed(void *ctx, enum err e, const struct fault *why, const struct blob_row *rows, size_t count)
{
    struct request *r = ctx;
    struct buf      body = {0};

    request_gateway(r)->submits--;
    if (e) {
        request_fail_why(r, why);
        return;
    }
    buf_text(&body, "{\"blobs\":[");
    for (size_t i = 0, listed = 0; i < count; i++)
        if (!spare_is_blob_name(rows[i].name))
            buf_printf(&body, "%s\n{\"id\":\"%s\",\"size\":%lld}", listed++ ? "," : "", rows[i].name,
                       (long long)rows[i].size);
    buf_text(&body, "]}\n");
    request_answer(r, 200, "application/json", &body);
}

static void list_end(struct request *r)
{
    struct blob_store *blobs = store_of(r);
    const char        *given = request_query(r, "prefix");
    char               prefix[BLOB_NAME_BYTES + 1]; /* one more: too long a prefix stays too long */

    if (!blobs)
        return;
    snprintf(prefix, sizeof prefix, "%s", given ? given : "");
    job_id_lower(prefix);
    request_gateway(r)->submits++;
    blob_list_sizes(blobs, prefix, on_listed, r);
}

const struct handler blob_list_handler = {NULL, NULL, list_end, NULL};

/* ---- DELETE ------------------------------------------------------------------------- */

static void on_removed(void *ctx, enum err e, const struct fault *why, struct blob_usage removed)
{
    struct request *r = ctx;

    (void)removed;
    request_gateway(r)->submits--;
    if (e) {
        fail_blob(r, why);
        return;
    }
    quota_release_blob(request_gateway(r), request_segment(r));
    request_answer_empty(r, 204);
}

static void on_needed(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct gateway *gw = request_gateway(r);

    if (reply->answer == STORE_OK && !reply->item_count) {
        blob_remove(gw->blobs, request_segment(r), 0, on_removed, r);
        return;
    }
    gw->submits--;
    if (reply->answer != STORE_OK)
        answer_store_error(r, reply->answer);
    else
        request_fail(r, ERR_WRONG_STATE, "a job still needs this blob, or a schedule does");
}

static void on_looked_up(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct request *r = ctx;
    const char     *name = request_segment(r);
    char            etag[CHECKSUM_BYTES + 2];

    request_gateway(r)->submits--;
    if (e && e != ERR_IO) { /* one that is damaged can be removed, too */
        fail_blob(r, why);
        return;
    }
    if (!e)
        snprintf(etag, sizeof etag, "\"%s\"", found->info.sum);
    if (!request_conditions_of_change(r, e ? NULL : etag))
        return;
    request_gateway(r)->submits++;
    store_blobs_needed(store_held(request_gateway(r)->store), &name, 1, 0, on_needed, r);
}

static void delete_end(struct request *r)
{
    struct blob_store *blobs = store_of(r);

    if (!blobs)
        return;
    request_gateway(r)->submits++;
    blob_look_up(blobs, &(struct blob_query){.name = request_segment(r)}, on_looked_up, r);
}

const struct handler blob_delete_handler = {NULL, NULL, delete_end, NULL};
