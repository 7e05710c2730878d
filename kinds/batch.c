/* SPDX-License-Identifier: Apache-2.0 */
/* batch.c - copies jobs into and out of a batch. */
#include "kinds/batch.h"

#include <string.h>

uint64_t batch_put(void *at, uint64_t capacity, const struct args *args, const void *input, size_t input_len)
{
    struct batch_job job = {.input_len = input_len, .text_len = args->text_len, .rest_len = args->rest_len};
    uint64_t         head = batch_round(sizeof job + args->text_len + args->rest_len);
    char            *out = at;

    job.bytes = head + batch_round(input_len);
    if (job.bytes > capacity)
        return 0;
    memcpy(job.real, args->real, sizeof job.real);
    memcpy(job.integer, args->integer, sizeof job.integer);
    memcpy(out, &job, sizeof job);
    memcpy(out + sizeof job, args->text, args->text_len);
    memcpy(out + sizeof job + args->text_len, args->rest, args->rest_len);
    if (input_len)
        memcpy(out + head, input, input_len);
    return job.bytes;
}

uint64_t batch_take(const void *at, uint64_t capacity, struct args *args, const void **input, size_t *input_len)
{
    struct batch_job job;
    const char      *in = at;
    uint64_t         head;

    if (capacity < sizeof job)
        return 0;
    memcpy(&job, in, sizeof job);
    if (job.text_len > sizeof args->text || job.rest_len > sizeof args->rest || job.input_len > capacity)
        return 0;
    head = batch_round(sizeof job + job.text_len + job.rest_len);
    if (job.bytes > capacity || job.bytes != head + batch_round(job.input_len))
        return 0;
    memcpy(args->real, job.real, sizeof job.real);
    memcpy(args->integer, job.integer, sizeof job.integer);
    args->text_len = job.text_len;
    args->rest_len = job.rest_len;
    memcpy(args->text, in + sizeof job, job.text_len);
    memcpy(args->rest, in + sizeof job + job.text_len, job.rest_len);
    *input = in + head;
    *input_len = job.input_len;
    return job.bytes;
}
