/* SPDX-License-Identifier: Apache-2.0 */
/* group_names.h - the step NAMES of a submit. */
#ifndef MILLRACE_SUBMIT_GROUP_NAMES_H
#define MILLRACE_SUBMIT_GROUP_NAMES_H

#include "api/submit/submit_impl.h"

void group_names_find(struct submit *s);

#endif
