/* SPDX-License-Identifier: Apache-2.0 */
/* options.h - the options of a job (common/job/job_options.h) as its request gives them.
 *
 *   label=TEXT       unless the command that is to run declares a parameter of that name: then it is that
 *   job.label=TEXT   always the option
 */
#ifndef MILLRACE_OPTIONS_H
#define MILLRACE_OPTIONS_H

#include <stdbool.h>

#include "common/err.h"
#include "common/job/job_options.h"
#include "kinds/kind.h"

struct wishes {
    char *given[2][JOB_OPTION_COUNT]; /* owned: by the short name, by the long one; NULL: not */
};

/* Takes the parameter if it is called like an option; else returns false. *e: ERR_PARAM where it is given twice. */
bool wishes_take(struct wishes *w, const char *name, const char *value, enum err *e, struct fault *why);

/* When all parameters have been taken: gives args what is the command's own, and checks the rest. */
enum err wishes_settle(struct wishes *w, const struct kind_spec *kind, const struct limits *limits, struct args *args,
                       struct fault *why) MUST_CHECK;

/* Once they are settled: what this option was given, or NULL. Borrowed. */
const char *wishes_value(const struct wishes *w, enum job_option option);

/* Moves the options into a message. */
void wishes_move(struct wishes *w, struct msg *m);

void wishes_free(struct wishes *w);

#endif
