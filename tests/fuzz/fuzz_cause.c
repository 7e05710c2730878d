/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_cause.c - the input is a program's output. Its cause must be one line of UTF-8, and its last lines must fit. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/text.h"
#include "kinds/command/run/output/cause.h"
#include "kinds/command/run/output/tail.h"

#define FEW_BYTES 50

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct tail       tail = {.len = 0};
    char             *all, *few;
    struct cause_line cause;

    if (size)
        tail_add(&tail, (const char *)data, size);
    all = tail_lines(&tail, TAIL_KEPT_BYTES);
    few = tail_lines(&tail, FEW_BYTES);
    cause_find(all, &cause);
    if (text_check("cause", cause.text, CAUSE_LINE_BYTES - 1, "", NULL) ||
        text_check("lines", few, FEW_BYTES, "\n", NULL))
        abort();
    free(all);
    free(few);
    return 0;
}
