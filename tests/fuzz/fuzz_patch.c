/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_patch.c - parses any bytes as the steps of a patch. Each step must advance, and stay inside the body. */
#include <stdlib.h>

#include "api/blobs/patch_step.h"

#define NUMBER_LIMIT UINT64_C(1000000000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct buf  body = {.data = (char *)data, .len = size};
    struct patch_step step;

    for (size_t start = 0, at = 0; patch_step_read(&body, &at, &step); start = at) {
        if (at <= start || step.offset >= NUMBER_LIMIT || step.length >= NUMBER_LIMIT)
            abort();
        at += step.new_bytes;
        if (at > size)
            abort();
    }
    return 0;
}
