/* SPDX-License-Identifier: Apache-2.0 */
/* target.h - what each file is posted to, and all that map knows of kinds.
 *
 * A target is KIND?QUERY as it stands behind /jobs/: what is computed. Two runs
 * of one target give the same. How long and how often the fleet tries is apart
 * from it, so that it may be another when a run is gone on with.
 *
 * A target is stored and shown, so it has only the names of the variables of --set,
 * as variable=NAME. A gateway refuses that parameter, so no job runs without the values.
 */
#ifndef MILLRACE_CLI_MAP_TARGET_H
#define MILLRACE_CLI_MAP_TARGET_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"

/* Of each job; 0: none is said. */
struct try_limits {
    int64_t attempts, timeout_s;
};

/* Appends the target with its limits: "hash?iterations=7&timeout=60". */
void target_put(const char *target, const struct try_limits *limits, struct buf *out);

/* Returns (owned) the name under which a command finds this file. */
char *target_input_name(const char *name);

/* Appends that request for one file, as a member of a group. A program goes by the extension of what it is given: a
 * command finds the file under the last part of its name, unless the target has a name for all. */
void target_put_file(const char *request, const char *group, const char *name, struct buf *out);

/* Adds the job options that name the file: a label, `values`, and `index` unless place is 0. The target's own win. */
void target_put_identity(const char *target, const char *name, uint32_t place, struct buf *out);

/* True if target_with_program has added data. */
bool target_has_data(const char *target);

/* Returns (owned) a target of the kind run with this program and its data instead of its own. Both may be NULL. */
char *target_with_program(const char *target, const char *program, char *const *data);
bool  target_has_program(const char *target);

/* Returns (owned) the target without any parameter of this name. */
char *target_without(const char *target, const char *name);

/* Returns (owned) the value of the parameter's occurrence with this index, from 0; or NULL. */
char *target_value(const char *target, const char *name, int index);

/* Returns (owned) the request without its variables, and calls `each` with NAME=VALUE for each of them. variables: the
 * values, as "NAME=VALUE" and NULL after the last. A name that is not among them is left out. */
char *target_split_variables(const char *request, char *const *variables, void (*each)(void *ctx, const char *pair),
                             void *ctx);

/* Appends the options of `millrace map` that give this target, as a shell takes them. They lack --with. */
void target_put_words(const char *target, struct buf *out);

/* Appends text and a NUL, with "_" for each control character and each byte that is no UTF-8. */
void target_put_clean(const char *text, struct buf *out);

bool target_is_of_kind(const char *target, const char *kind);
bool target_has_pictures(const char *target); /* the files are images, and the others are in the way */

/* The content type of the results, as far as the target tells; "": as the file's. */
const char *target_result_type(const char *target);

/* Returns the words of a program's command, for strings_free. */
char **target_words(const char *target);

/* Each value of this is a parameter, NAME=VALUE, that the client has added unasked. target_split_variables sends it. */
#define TARGET_INHERITED "inherited"

#endif
