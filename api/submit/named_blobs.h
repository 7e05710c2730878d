/* SPDX-License-Identifier: Apache-2.0 */
/* named_blobs.h - the step BLOBS of a submit. */
#ifndef MILLRACE_SUBMIT_NAMED_BLOBS_H
#define MILLRACE_SUBMIT_NAMED_BLOBS_H

#include "api/submit/submit_impl.h"

/* With a bucket as the blob store, looks up the blobs that the job names, because READ cannot wait for them. */
void named_blobs_find(struct submit *s);

#endif
