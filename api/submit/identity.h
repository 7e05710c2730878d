/* SPDX-License-Identifier: Apache-2.0 */
/* identity.h - the step IDENTITY: sets the digest, and the key or id by which a repeat finds the job. */
#ifndef MILLRACE_IDENTITY_H
#define MILLRACE_IDENTITY_H

#include "api/submit/submit_impl.h"

void identity_assign(struct submit *s); /* continues through s->go */
bool identity_may_reuse(char *const options[JOB_OPTION_COUNT]);

/* ERR_PARAM: another job of the batch writes the same object. A job that waits for others may replace their output. */
enum err identity_claim_output(const struct submit *s, char *const options[JOB_OPTION_COUNT],
                               struct fault *why) MUST_CHECK;

#endif
