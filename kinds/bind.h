/* SPDX-License-Identifier: Apache-2.0 */
/* bind.h - completes a job's input with what its objects turn out to be.
 *
 * A job is read before its objects are looked up, so its refs first have placeholders for sizes and formats. The
 * gateway binds them at the submit; for a job that starts later, the worker does at the first start.
 */
#ifndef MILLRACE_BIND_H
#define MILLRACE_BIND_H

#include "common/job/input_objects.h"
#include "kinds/kind.h"

/* starts: the first kind->bind_bytes of each object. *refs (owned) is replaced, and args gets the parameters that
 * follow from the objects. ERR_BODY, ERR_SHAPE: an object does not fit the job. */
enum err input_bind(const struct kind_spec *kind, const struct input_objects *objects, const struct buf *starts,
                    struct args *args, char **refs, struct fault *why) MUST_CHECK;

#endif
