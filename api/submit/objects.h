/* SPDX-License-Identifier: Apache-2.0 */
/* objects.h - the step OBJECTS: checks access to a job's s3:// objects, and pins the versions of its inputs. */
#ifndef MILLRACE_SUBMIT_OBJECTS_H
#define MILLRACE_SUBMIT_OBJECTS_H

#include "api/submit/submit_impl.h"

/* The step. Sets the option input_versions, binds s->input, and goes on to BUILD. */
void objects_find(struct submit *s);

/* The step EARLIER. */
void objects_find_earlier(struct submit *s);

/* The present ETag of the output object of a job with reuse=1; otherwise, or if there is no such object, "". */
const char *objects_output_etag(const struct submit *s);

void objects_free(struct submit *s);

#endif
