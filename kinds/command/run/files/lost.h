/* SPDX-License-Identifier: Apache-2.0 */
/* lost.h - counts the files that a program has written and that are deleted with its private folder. */
#ifndef MILLRACE_COMMAND_LOST_H
#define MILLRACE_COMMAND_LOST_H

#include "common/job/report.h"
#include "kinds/command/run/files/written.h"

/* Starts as zeros. */
struct lost {
    int64_t count;
    int64_t hidden;                 /* those of them that lost_add_folder found to be hidden */
    char *names[REPORT_LOST_NAMES]; /* owned, or NULL: the first by name; those outside come later, hidden ones last */
};

/* Adds one file. prefix: what precedes the path in its name. */
void lost_add(struct lost *l, const char *prefix, const char *path);

/* Adds the files that written_walk finds. Links and empty folders hold no data, and do not count. */
void lost_add_folder(struct lost *l, const char *prefix, int at, const char *name, const struct written_origin *origin);

void lost_free(struct lost *l);

#endif
