/* SPDX-License-Identifier: Apache-2.0 */
/* options.h - picks the options that all jobs have (common/job/job_options.def) out of a job's parameters.
 *
 *   label=TEXT       the option, unless the job's command declares a parameter of that name
 *   job.label=TEXT   always the option
 *   input=s3://..    input_object, with the same exception; output likewise
 */
#ifndef MILLRACE_OPTIONS_H
#define MILLRACE_OPTIONS_H

#include "kinds/kind.h"

/* Owned strings; NULL: not given. */
struct options {
    char *values[JOB_OPTION_COUNT];   /* given as job.NAME; after options_resolve, all options */
    char *bare[JOB_OPTION_COUNT];     /* given as NAME */
    bool  is_short[JOB_OPTION_COUNT]; /* that name was input or output */
};

/* Stores the parameter and returns true if it is named like an option. *e is ERR_PARAM if it is given twice. */
bool options_set(struct options *o, const char *name, const char *value, enum err *e, struct fault *why);

/* After the last parameter: passes the command's own parameters to args, and validates the options. */
enum err options_resolve(struct options *o, const struct kind_spec *kind, const struct limits *limits,
                         struct args *args, struct fault *why) MUST_CHECK;

void options_fini(struct options *o);

#endif
