/* SPDX-License-Identifier: Apache-2.0 */
/* ranges.h - the numbers of --array, as Slurm writes them: 1-100, 0-10:5, 1,3,5-7. They ascend, and none repeats. */
#ifndef MILLRACE_CLI_RANGES_H
#define MILLRACE_CLI_RANGES_H

#include <stdbool.h>

#include "common/buf.h"

struct range {
    int64_t from, to, step;
};

struct ranges {
    struct range *list; /* owned */
    size_t        count;
};

/* ERR_PARAM. Call ranges_free in any case. */
enum err ranges_read(const char *text, struct ranges *out, struct fault *why) MUST_CHECK;
void     ranges_free(struct ranges *r);

/* Finds the next consecutive numbers after *to, which is -1 at first. Returns false at the end. */
bool ranges_next(const struct ranges *r, int64_t *from, int64_t *to);

/* How many numbers there are. */
int64_t ranges_size(const struct ranges *r);

#endif
