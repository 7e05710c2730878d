/* SPDX-License-Identifier: Apache-2.0 */
/* patch_step.h - parses one step of a patch (patch.h). */
#ifndef MILLRACE_BLOBS_PATCH_STEP_H
#define MILLRACE_BLOBS_PATCH_STEP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"

struct patch_step {
    uint64_t new_bytes, offset, length; /* each below 10^12 */
};

/* Reads the line at *at, and leaves *at before the step's new bytes. False if there is no such line, or if the body
 * lacks some of these bytes. */
bool patch_step_read(const struct buf *body, size_t *at, struct patch_step *step);

#endif
