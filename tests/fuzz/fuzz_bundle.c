/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_bundle.c - parses any bytes as the body of a bundle. They are either rejected with a reason, or give jobs that
 * survive being written to a bundle and parsed again. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/job/bundle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Reads the jobs of a body and writes them to a new one, which stays empty if the body is refused. */
static void rewrite(const void *body, size_t len, struct buf *out)
{
    struct msg  *bundle = msg_new(), **jobs;
    size_t       count;
    struct fault why = {0};
    enum err     e;

    bundle->body = len ? xmemdup(body, len) : NULL;
    bundle->body_len = len;
    e = bundle_read(bundle, "hash", &jobs, &count, &why);
    msg_free(bundle);
    if (e && !*why.detail)
        abort();
    if (e)
        return;
    for (size_t i = 0; i < count; i++)
        bundle_add(out, jobs[i]);
    bundle_free(jobs, count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf once = {0}, twice = {0};

    rewrite(data, size, &once);
    rewrite(once.data, once.len, &twice);
    if (once.len != twice.len || (once.data && twice.data && memcmp(once.data, twice.data, once.len) != 0))
        abort();
    buf_free(&once);
    buf_free(&twice);
    return 0;
}
