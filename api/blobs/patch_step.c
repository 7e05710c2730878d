/* SPDX-License-Identifier: Apache-2.0 */
/* patch_step.c - three decimal numbers in a line. */
#include "api/blobs/patch_step.h"

#include <ctype.h>

#define DIGITS_MAX 12 /* so the sum of all steps cannot overflow */

static bool read_number(const struct buf *body, size_t *at, char end, uint64_t *number)
{
    size_t start = *at;

    for (*number = 0; *at < body->len && *at - start < DIGITS_MAX && isdigit((unsigned char)body->data[*at]); ++*at)
        *number = *number * 10 + (uint64_t)(body->data[*at] - '0');
    return *at > start && *at < body->len && body->data[(*at)++] == end;
}

bool patch_step_read(const struct buf *body, size_t *at, struct patch_step *step)
{
    return read_number(body, at, ' ', &step->new_bytes) && read_number(body, at, ' ', &step->offset) &&
           read_number(body, at, '\n', &step->length) && step->new_bytes <= body->len - *at;
}
