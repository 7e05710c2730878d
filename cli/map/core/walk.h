/* SPDX-License-Identifier: Apache-2.0 */
/* walk.h - which files a dataset has.
 *
 * Regular files below the folder, at any depth, in the order of their names.
 * A link to a file is that file; a link to a folder is not followed (it may lead
 * in a circle). What begins with a dot is left out, folders too, and so is what
 * is neither file nor folder.
 */
#ifndef MILLRACE_CLI_MAP_WALK_H
#define MILLRACE_CLI_MAP_WALK_H

#include "cli/map/core/plan.h"
#include "common/err.h"

struct walk_left_out {
    size_t hidden, links, others;
    size_t unwanted, litter; /* by choice.h; a folder counts as one */
    size_t outputs;          /* objects below an output prefix that lies in the dataset */
};

/* Adds the files that the choice is about to p, which is empty, and sorts it. ERR_IO when a folder cannot be read: a
 * plan that misses files is none. */
enum err walk_dataset(const char *dataset, const char *choice, bool has_pictures, struct plan *p,
                      struct walk_left_out *left_out, struct fault *why) MUST_CHECK;

/* The absolute path of a folder, owned, without links. The output need not be there. ERR_IO. */
enum err walk_find_dataset(const char *dataset, char **path, struct fault *why) MUST_CHECK;
enum err walk_find_output(const char *output, char **path, struct fault *why) MUST_CHECK;

/* ERR_PARAM where one of these paths lies in the other: a run would take its own results for inputs. */
enum err walk_check_apart(const char *dataset, const char *output, struct fault *why) MUST_CHECK;

#endif
