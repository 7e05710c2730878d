/* SPDX-License-Identifier: Apache-2.0 */
/* outputs.h - the name of a file's output in a run, relative to the output folder or prefix.
 *
 * It follows names.h, with two additions for buckets. An output object is named at the submit, so its extension comes
 * from --extension or from the target, not from the result. And a key may have parts that no path can have: "", "."
 * and "..". In an output's name they get a leading "%". So does a part that looks like the result of that, which keeps
 * the names distinct.
 */
#ifndef MILLRACE_CLI_MAP_OUTPUTS_H
#define MILLRACE_CLI_MAP_OUTPUTS_H

#include "cli/map/core/state.h"

/* Appends the name, and a NUL that is not counted. type: of the result; NULL while it is unknown. */
void outputs_name(const struct state *st, const struct plan *p, size_t index, const char *type, struct buf *out);

/* The same for the whole address of an output object. */
void outputs_address(const struct state *st, const struct plan *p, size_t index, struct buf *out);

#endif
