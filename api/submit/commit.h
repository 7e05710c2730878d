/* SPDX-License-Identifier: Apache-2.0 */
/* commit.h - the steps RECORD, PUBLISH and ACCEPT. Each continues through s->go. */
#ifndef MILLRACE_COMMIT_H
#define MILLRACE_COMMIT_H

#include "api/submit/submit_impl.h"

void commit_record(struct submit *s);
void commit_publish(struct submit *s);
void commit_accept(struct submit *s);

#endif
