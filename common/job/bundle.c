/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.c - encodes and decodes the body of a bundle. */
#include "common/job/bundle.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PARAMS_BYTES_MAX 65536  /* the limit of the AMQP header */
#define LINE_START "{\"id\":\"" /* as msg_pack writes it */
#define DAY_MS INT64_C(86400000)
#define JOB_TYPE "application/octet-stream" /* gateways send all inputs with this type */

void bundle_queue(const char *kind, char out[KIND_BYTES]) { snprintf(out, KIND_BYTES, "%s" BUNDLE_SUFFIX, kind); }

bool bundle_strip(char name[KIND_BYTES])
{
    size_t len = strlen(name), suffix = strlen(BUNDLE_SUFFIX);

    if (len <= suffix || strcmp(name + len - suffix, BUNDLE_SUFFIX) != 0)
        return false;
    name[len - suffix] = 0;
    return true;
}

bool bundle_needs_record(const struct msg *job)
{
    bool has_options = false;

    for (int i = 0; i < JOB_OPTION_COUNT; i++)
        has_options = has_options || (job->options[i] && i != JOB_OPTION_sender);
    return *job->idempotency || *job->group || has_options;
}

bool bundle_has_same_sender(const struct msg *a, const struct msg *b)
{
    const char *first = a->options[JOB_OPTION_sender], *second = b->options[JOB_OPTION_sender];

    return first && second ? !strcmp(first, second) : first == second;
}

void bundle_add(struct buf *body, const struct msg *job)
{
    struct msg common = *job; /* borrows the strings */
    struct buf packed = {0};

    common.kind[0] = common.content_type[0] = common.copy[0] = 0;
    common.epoch = 0;
    common.options[JOB_OPTION_sender] = NULL;
    buf_reserve(&packed, BUNDLE_JOB_BYTES);
    msg_pack(&common, &packed);
    buf_int(body, (int64_t)packed.len);
    buf_text(body, "\n");
    buf_append(body, packed.data, packed.len);
    buf_free(&packed);
}

void bundle_free(struct msg **jobs, size_t count)
{
    for (size_t i = 0; i < count; i++)
        msg_free(jobs[i]);
    free(jobs);
}

/* Parses the length line at *at, and advances *at to the packed job. */
static bool read_length(const char **at, const char *end, size_t *out)
{
    size_t length = 0;

    for (; *at < end && **at >= '0' && **at <= '9' && length <= SIZE_MAX / 16; (*at)++)
        length = length * 10 + (size_t)(**at - '0');
    if (*at == end || **at != '\n' || length > (size_t)(end - *at - 1))
        return false;
    (*at)++;
    *out = length;
    return length > 0;
}

/* Copies the fields that the bundle holds for all of its jobs. */
static void inherit(struct msg *job, const struct msg *bundle, const char *kind)
{
    const char *sender = bundle->options[JOB_OPTION_sender];

    if (job->created_ms > bundle->created_ms + DAY_MS) /* the value is untrusted */
        job->created_ms = bundle->created_ms + DAY_MS;
    snprintf(job->kind, sizeof job->kind, "%s", kind);
    strcpy(job->content_type, JOB_TYPE);
    job->epoch = bundle->epoch;
    job->lane = bundle->lane;
    free(job->options[JOB_OPTION_sender]);
    job->options[JOB_OPTION_sender] = sender ? xstrdup(sender) : NULL;
}

/* Most jobs have the first line of the job before them, but for the id, and parsing JSON is slow. Returns such a job as
 * a copy of `before`, or NULL. Both packed forms have `length` bytes. */
static struct msg *copy_similar(const struct msg *before, const char *packed_before, const char *packed, size_t length)
{
    const size_t id_at = strlen(LINE_START), id_end = id_at + JOB_ID_BYTES - 1, body_at = length - before->body_len;
    char         id[JOB_ID_BYTES] = "";
    struct msg  *job;

    memcpy(id, packed + id_at, id_end - id_at); /* no line with a valid id is shorter */
    if (memcmp(packed_before, LINE_START, id_at) != 0 || memcmp(packed, LINE_START, id_at) != 0 ||
        packed[id_end] != '"' || memcmp(packed + id_end, packed_before + id_end, body_at - id_end) != 0 ||
        !job_id_is_valid(id))
        return NULL;
    job = msg_dup(before);
    memcpy(job->id, id, sizeof id);
    if (job->body_len)
        memcpy(job->body, packed + body_at, job->body_len);
    return job;
}

enum err bundle_read(const struct msg *bundle, const char *kind, struct msg ***out, size_t *count, struct fault *why)
{
    const char  *at = bundle->body, *end = at + bundle->body_len, *before = NULL;
    struct msg **jobs = xcalloc(BUNDLE_JOBS_MAX, sizeof(struct msg *));
    size_t       n = 0, length, length_before = 0;
    enum err     e = bundle->body_len ? ERR_OK : fault_set(why, ERR_UNDECODABLE, "the bundle is empty");

    while (at < end && !e) {
        if (n == BUNDLE_JOBS_MAX || !read_length(&at, end, &length)) {
            e = fault_set(why, ERR_UNDECODABLE, "job %zu of the bundle cannot be read", n);
            break;
        }
        jobs[n] = before && length == length_before ? copy_similar(jobs[n - 1], before, at, length) : NULL;
        e = jobs[n] ? ERR_OK : msg_unpack(at, length, &jobs[n], why);
        if (e)
            break;
        inherit(jobs[n++], bundle, kind);
        /* A message with this job alone would be refused. */
        if (*jobs[n - 1]->refs || strlen(jobs[n - 1]->params) > PARAMS_BYTES_MAX)
            e = fault_set(why, ERR_UNDECODABLE, "job %zu of the bundle has an input elsewhere, or too many params",
                          n - 1);
        before = at;
        length_before = length;
        at += length;
    }
    if (e) {
        bundle_free(jobs, n);
        return e;
    }
    *out = jobs;
    *count = n;
    return ERR_OK;
}
