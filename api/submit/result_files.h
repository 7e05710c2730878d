/* SPDX-License-Identifier: Apache-2.0 */
/* result_files.h - result=JOB/FILE: the result of a completed job as an input file of a new one. */
#ifndef MILLRACE_SUBMIT_RESULT_FILES_H
#define MILLRACE_SUBMIT_RESULT_FILES_H

#include "api/submit/submit_impl.h"

/* Takes one value of the parameter, for a kind that has the parameter `blob`. ERR_PARAM. */
enum err result_files_add(struct submit *s, const char *value, struct fault *why) MUST_CHECK;

/* The step RESULTS: finds or makes a blob for each of these results, then goes to READ. */
void result_files_find(struct submit *s);

#endif
