/* SPDX-License-Identifier: Apache-2.0 */
/* unknown.h - refusals of a kind or parameter that does not exist, with the name that was probably meant. */
#ifndef MILLRACE_KINDS_UNKNOWN_H
#define MILLRACE_KINDS_UNKNOWN_H

#include "common/spelling.h"

struct kind_spec;

/* Fills why and returns err. */
enum err refuse_unknown_kind(const char *name, enum err err, struct fault *why);

/* Appends to why the closest of the words that s has seen, and of all that a job of the kind accepts. */
void suggest_job_param(const struct kind_spec *kind, struct spelling *s, struct fault *why);

#endif
