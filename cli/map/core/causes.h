/* SPDX-License-Identifier: Apache-2.0 */
/* causes.h - counts the failed files by cause, for the end of a run. */
#ifndef MILLRACE_CLI_MAP_CAUSES_H
#define MILLRACE_CLI_MAP_CAUSES_H

#include "common/buf.h"

/* Zeroed, it is empty. Its memory is bounded: causes after the first few hundred are only counted. */
struct causes {
    struct cause *list; /* owned */
    size_t        count;
    size_t        files;
};

void causes_add(struct causes *c, const char *cause, const char *file);

/* Appends a line for each of the most frequent causes, fit for a terminal: "     10  CAUSE (a.txt, b.txt, c.txt, ...)".
 */
void causes_put(struct causes *c, struct buf *out);

void causes_fini(struct causes *c);

#endif
