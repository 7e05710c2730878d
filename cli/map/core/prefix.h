/* SPDX-License-Identifier: Apache-2.0 */
/* prefix.h - a prefix in a bucket as the dataset or the output of a run.
 *
 * A run stores a prefix as s3://BUCKET/PREFIX without the last slash, like the path of a folder. So the address of a
 * file is that, a slash, and the file's name.
 */
#ifndef MILLRACE_CLI_MAP_PREFIX_H
#define MILLRACE_CLI_MAP_PREFIX_H

#include "cli/map/core/state.h"
#include "cli/map/core/walk.h"
#include "cli/markers.h"

/* Returns what follows "outer/" in inner, or NULL. */
const char *prefix_below(const char *outer, const char *inner);

/* Returns (owned) both in their stored form; each may be a folder or a prefix. ERR_PARAM for a malformed address, or a
 * dataset inside the output; ERR_IO for a folder that cannot be reached. */
enum err prefix_resolve(const char *dataset, const char *output, char **dataset_path, char **output_path,
                        struct fault *why) MUST_CHECK;

/* Returns (owned) the folder in the user's state directory that has the journal of this output. ERR_IO without a home.
 */
enum err prefix_home(const char *output, char **home, struct fault *why) MUST_CHECK;

/* Adds an object of the dataset to the plan, or counts why it is left out. */
void prefix_add(const struct state *st, const struct listed *object, struct plan *p, struct walk_left_out *left_out);

/* ERR_PARAM if the file cannot be submitted, because its input or output has no valid address. */
enum err prefix_check_file(const struct state *st, const struct plan *p, size_t index, struct fault *why) MUST_CHECK;

/* Files that the journal calls done are to be done again unless `outputs`, a listing, has their object at its size. */
void prefix_recover(struct state *st, struct plan *p, const struct plan *outputs);

#endif
