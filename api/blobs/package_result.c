/* SPDX-License-Identifier: Apache-2.0 */
/* package_result.c - stores the result of a build as packages, with the checks of an upload.
 *
 *   look up the job -> check the manifest -> reserve quota -> free disk space -> store under the digest -> answer
 *
 * A result in a blob is copied on the thread pool. Its digest then stays with that blob, so a repeat reads neither. */
#include "api/blobs/package_result.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/auth/access.h"
#include "api/auth/quota.h"
#include "api/blobs/programs.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/input/lent.h"
#include "api/input/spill.h"
#include "common/blob/reading.h"
#include "common/reclaim/reclaim.h"
#include "kinds/command/spec/manifest.h"

struct package_result {
    struct request  *request;
    struct gateway  *gw;
    char             job[JOB_ID_BYTES];
    char             reservation[JOB_ID_BYTES]; /* in the key's quota */
    char             blob[BLOB_NAME_BYTES];     /* "": the result was in Redis, and is in spill */
    struct spill    *spill;                     /* owned */
    struct blob_info info;                      /* of the result; without a blob only its size */
};

static void on_stored(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct package_result *p = ctx;
    struct fault           gone;

    p->gw->submits--;
    if (!info || info->was_there)
        quota_release(p->gw, request_caller(p->request), p->reservation);
    if (e == ERR_NO_BLOB) {
        lent_refuse_gone(p->job, &gone);
        why = &gone;
    }
    if (e)
        request_fail_why(p->request, why);
    else
        program_answer_stored(p->request, "/packages", info);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why)
{
    struct package_result *p = ctx;
    const char            *name;

    on_stored(p, e, why, e ? NULL : spill_info(p->spill, 0, &name));
}

static void on_space(void *ctx, bool has_dropped)
{
    struct package_result *p = ctx;

    (void)has_dropped;
    if (p->gw->is_closing) /* its blobs may be closed */
        on_stored(p, ERR_BUSY, &(struct fault){.err = ERR_BUSY, .detail = "this gateway is stopping; try again"}, NULL);
    else
        blob_copy_by_digest(p->gw->blobs, p->blob, on_stored, p);
}

static void on_admitted(void *ctx, const struct denial *denial)
{
    struct package_result *p = ctx;
    struct gateway        *gw = p->gw;

    if (denial) {
        gw->submits--;
        quota_refuse(p->request, denial);
    } else if (!*p->blob) {
        spill_seal_by_digest(p->spill, on_sealed, p);
    } else if (blob_lack(gw->blobs, p->info.size + gw->announced_bytes).with_reserve) {
        reclaim(gw->store, gw->blobs, p->info.size, p->info.size + gw->announced_bytes, on_space, p);
    } else {
        on_space(p, false);
    }
}

static enum err take_bytes(struct package_result *p, const char *bytes, size_t len, struct manifest *manifest,
                           struct fault *why)
{
    struct spilled *blob;
    enum err        e = manifest_parse(bytes, len < MANIFEST_HEAD_BYTES ? len : MANIFEST_HEAD_BYTES, manifest, why);

    p->info.size = (int64_t)len;
    if (!e)
        e = spill_create(p->spill, NULL, p->info.size, 0, &blob, why);
    return e ? e : spill_append(blob, bytes, len, why);
}

static void on_discarded(void *ctx, const struct store_reply *reply)
{
    (void)ctx;
    (void)reply;
}

static void fail(struct package_result *p, const struct fault *why)
{
    p->gw->submits--;
    request_fail_why(p->request, why);
}

static void on_searched(void *ctx, enum err e, const struct fault *why, const struct blob_info *stored)
{
    struct package_result *p = ctx;

    if (e == ERR_NO_BLOB) {
        job_id_new(p->reservation);
        quota_admit_upload(p->request, p->reservation, p->info.size, on_admitted, p);
    } else if (e) {
        fail(p, why);
    } else {
        p->gw->submits--;
        program_answer(p->request, 200, stored);
    }
}

static void check_manifest(struct package_result *p, const struct manifest *manifest)
{
    struct fault why;

    if (manifest_check_limits(manifest, (uint64_t)p->info.size, &p->gw->limits.packages, &why))
        fail(p, &why);
    else
        program_find(p->request, p->info.sha256, true, on_searched, p);
}

static void on_blob(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct package_result *p = ctx;
    struct manifest        manifest = {0};
    struct fault           own;

    if (e == ERR_NO_BLOB) { /* otherwise reuse=1 would find this job again */
        store_discard(p->gw->store, p->job, on_discarded, NULL);
        lent_refuse_gone(p->job, &own);
        fail(p, &own);
    } else if (e) {
        fail(p, why);
    } else if (manifest_parse(found->len ? found->bytes : "", found->len, &manifest, &own)) {
        fail(p, &own);
    } else {
        p->info = found->info;
        check_manifest(p, &manifest);
    }
}

static void on_lent(void *ctx, const struct store_reply *reply)
{
    struct package_result  *p = ctx;
    const struct blob_query query = {.name = p->blob, .wants_digest = true, .len = MANIFEST_HEAD_BYTES};
    struct manifest         manifest = {0};
    struct fault            why;

    if (lent_check(p->job, reply, &why) ||
        (reply->data && take_bytes(p, reply->data, reply->data_len, &manifest, &why))) {
        fail(p, &why);
    } else if (reply->data) {
        check_manifest(p, &manifest);
    } else {
        snprintf(p->blob, sizeof p->blob, "%s", reply->record->result_blob);
        blob_look_up(p->gw->blobs, &query, on_blob, p);
    }
}

enum err package_result_new(struct request *r, const char *job, struct package_result **out, struct fault *why)
{
    struct package_result p = {.request = r, .gw = request_gateway(r)};

    if (!query_id(job, p.job))
        return fault_set(why, ERR_PARAM, "result must be the id of a completed job, not '%.60s'", job);
    p.spill = spill_new(p.gw);
    *out = xmemdup(&p, sizeof p);
    return ERR_OK;
}

void package_result_store(struct package_result *p)
{
    p->gw->submits++;
    store_lend(store_held(p->gw->store), p->job, access_sole_sender(request_caller(p->request)), on_lent, p);
}

void package_result_free(struct package_result *p)
{
    if (p)
        spill_free(p->spill);
    free(p);
}
