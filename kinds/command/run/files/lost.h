/* SPDX-License-Identifier: Apache-2.0 */
/* lost.h - counts the files that a program has written and that are deleted with its private folder. */
#ifndef MILLRACE_COMMAND_LOST_H
#define MILLRACE_COMMAND_LOST_H

#include "common/job/report.h"
#include "kinds/command/run/files/written.h"

/* Starts as zeros. */
struct lost {
    int64_t  count;
    int64_t  skipped;                  /* those of them that are hidden, or links that lead out */
    uint64_t bytes;                    /* set by lost_find_written */
    char    *names[REPORT_LOST_NAMES]; /* owned, or NULL: the first by name; those outside later, hidden ones last */
};

/* Adds one file. prefix: what precedes the path in its name. */
void lost_add(struct lost *l, const char *prefix, const char *path);

/* Adds the files that written_walk finds. Links and empty folders hold no data, and do not count. */
void lost_add_folder(struct lost *l, const char *prefix, int at, const char *name, const struct written_origin *origin);

/* The same, but the files that a tar can take go to `written`. */
void lost_find_written(struct lost *written, struct lost *others, int at, const char *name,
                       const struct written_origin *origin);

void lost_free(struct lost *l);

#endif
