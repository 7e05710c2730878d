/* SPDX-License-Identifier: Apache-2.0 */
/* order.c - see the header. */
#include "worker/process/order.h"

#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "kinds/command/spec/list.h"
#include "worker/frame.h"

/* The job's own limit or the usual one, neither above the largest. */
static int64_t limit_s_of(const struct settings *settings, const struct kind_spec *kind, const struct args *args)
{
    int64_t limit_s = args_common(kind, args, "timeout");

    if (limit_s <= 0)
        limit_s = settings->timeout_s;
    return limit_s < settings->timeout_max_s ? limit_s : settings->timeout_max_s;
}

static void read_needs(const struct msg *m, struct order *out)
{
    const char *cores = m->options[JOB_OPTION_cores], *memory = m->options[JOB_OPTION_memory];
    const char *ceiling = m->options[JOB_OPTION_memory_max];

    out->cores = cores ? (int)strtol(cores, NULL, 10) : 0;
    out->memory = memory ? strtoull(memory, NULL, 10) : 0;
    out->memory_ceiling = ceiling ? strtoull(ceiling, NULL, 10) : 0;
}

static bool has_blobs(const struct settings *settings) { return settings->blob_dir[0] != '\0'; }

/* A worker that was set up without blobs in a fleet that has them: another one may be able to. */
static enum err refuse_blobs(const struct settings *settings, struct fault *why)
{
    return has_blobs(settings) ? ERR_OK
                               : fault_set(why, ERR_IO,
                                           "the job needs blobs, and this worker has no directory for them: set "
                                           "MILLRACE_BLOB_DIR");
}

/* Returns how many of the job's inputs are blobs. */
static int count_inputs(struct order *out)
{
    int blobs = 0;

    out->object_count = 0;
    for (int i = 0; i < out->job.blob_count; i++) {
        int index = input_object_index(out->job.blobs[i]);

        blobs += index < 0;
        if (index >= out->object_count)
            out->object_count = index + 1;
    }
    return blobs;
}

/* Whether, and into what, the job falls. A member is computed as it is. */
static void cut(const struct share *share, const struct kind_spec *kind, const struct delivery *d,
                const struct input *in, struct order *out)
{
    char before[offsetof(struct args, text)]; /* a text that is set shows in these, too */

    out->member_count = 1;
    if (!kind->split || d->msg->parent[0])
        return;
    memcpy(before, &out->job.args, sizeof before);
    out->member_count = kind->split(&out->job.args, in, share, &out->layout);
    out->is_recut = memcmp(before, &out->job.args, sizeof before) != 0;
    buf_append(&out->layout, "", 1);
}

enum err order_check(const struct settings *settings, struct commands *const *lists, const struct share *share,
                     const struct kind_spec *kind, const struct delivery *d, struct order *out, struct fault *why)
{
    const char         *output = d->msg->options[JOB_OPTION_output_object];
    const struct limits limits = {.inline_max = (size_t)settings->inline_max,
                                  .side_max = settings->side_max,
                                  .result_max = (uint64_t)settings->result_max,
                                  .has_blobs = has_blobs(settings) || output,
                                  .commands = lists[LIST_OF_COMMANDS],
                                  .environments = lists[LIST_OF_ENVIRONMENTS]};
    const struct input  in = {d->msg->body, d->msg->body_len, d->msg->refs};
    bool                is_member = d->msg->parent[0] != '\0';
    enum err            e = ERR_OK;

    if (in.body_len > limits.inline_max)
        return fault_set(why, ERR_BODY, "the input has %zu bytes; this worker takes %zu", in.body_len,
                         limits.inline_max);
    out->has_output = output && !is_member;
    if (count_inputs(out) > 0 || is_member)
        e = refuse_blobs(settings, why);
    if (!e)
        e = kind->check(&out->job.args, &in, &limits, &out->result_max, why);
    if (e)
        return e;
    out->limit_s = limit_s_of(settings, kind, &out->job.args);
    if (kind->runs_programs)
        read_needs(d->msg, out);
    out->has_packages = kind == &run_spec && args_text(&out->job.args, kind_param_find(kind, "packages"));
    out->is_kept = d->msg->options[JOB_OPTION_process] && kind->check_process &&
                   !kind->check_process(&out->job.args, &(struct fault){0});
    if (kind->is_open_ended && out->result_max > limits.result_max)
        out->result_max = limits.result_max;
    out->is_blob = !kind->is_open_ended && (is_member || out->result_max > frame_output_max(limits.inline_max));
    cut(share, kind, d, &in, out);
    return (out->is_blob && !out->has_output) || out->member_count > 1 ? refuse_blobs(settings, why) : ERR_OK;
}

/* Data is fetched only if the host's cache lacks it. */
static enum err set_data_apart(const struct msg *m, struct order *out, struct fault *why)
{
    enum err e = data_read(&out->job.args, m->refs, &out->data, why);

    for (int i = 0; i < out->data.count && !e; i++)
        *out->job.blobs[out->data.items[i].blob] = '\0';
    (void)count_inputs(out);
    return e;
}

enum err order_read(const struct settings *settings, struct commands *const *lists, const struct share *share,
                    const struct kind_spec *kind, const struct delivery *d, struct order *out, struct fault *why)
{
    enum err e;

    *out = (struct order){.is_undecodable = true}; /* until it proves to be readable */
    if (d->bad.err)
        return fault_set(why, ERR_UNDECODABLE, "%s", d->bad.detail);
    e = kind_decode(kind, d->msg, &out->job, why);
    if (e)
        return e;
    out->is_undecodable = false;
    e = order_check(settings, lists, share, kind, d, out, why);
    return e || kind != &run_spec ? e : set_data_apart(d->msg, out, why);
}

void order_params(const struct order *o, const struct kind_spec *kind, struct buf *out)
{
    args_to_json(kind, &o->job.args, out);
    buf_append(out, "", 1);
}

void order_member_params(const struct order *o, const struct kind_spec *kind, struct buf *out)
{
    args_to_json(kind, &o->job.args, out);
    out->len--; /* the brace; what fixes the cut stands before it */
    buf_printf(out, ",\"%s\":@MEMBER@}", kind_param(kind, kind->member_param)->name);
    buf_append(out, "", 1);
}

void order_free(struct order *o) { buf_free(&o->layout); }
