/* SPDX-License-Identifier: Apache-2.0 */
/* installed.h - notices when the modules of an environment change after an interpreter has loaded them.
 *
 * 1. installed_begin, before the interpreter starts
 * 2. installed_add, for each file and folder that the interpreter names
 * 3. installed_has_changed, before each use of the interpreter or of its answer
 *
 * A zeroed struct watches nothing. */
#ifndef MILLRACE_COMMAND_INSTALLED_H
#define MILLRACE_COMMAND_INSTALLED_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct installed {
    struct installed_file *files; /* owned */
    size_t                 count;
    int64_t                begun_ns;    /* wall */
    bool                   was_changed; /* between steps 1 and 2, so the interpreter may have read the old file */
};

/* Forgets the earlier paths. */
void installed_begin(struct installed *all);

/* The path need not exist: its creation is a change too. */
void installed_add(struct installed *all, const char *path);

/* Costs one stat for each path. */
bool installed_has_changed(const struct installed *all);

void installed_fini(struct installed *all);

#endif
