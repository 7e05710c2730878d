/* SPDX-License-Identifier: Apache-2.0 */
/* package_result.h - PUT /packages?result=JOB: stores the result of a job as packages. programs.c has the handler. */
#ifndef MILLRACE_BLOBS_PACKAGE_RESULT_H
#define MILLRACE_BLOBS_PACKAGE_RESULT_H

#include "api/http/http.h"

struct package_result;

/* job: the value of the parameter. *out is owned. ERR_PARAM. */
enum err package_result_new(struct request *r, const char *job, struct package_result **out,
                            struct fault *why) MUST_CHECK;

/* Answers the request, perhaps later. */
void package_result_store(struct package_result *p);

void package_result_free(struct package_result *p); /* accepts NULL */

#endif
