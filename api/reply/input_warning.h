/* SPDX-License-Identifier: Apache-2.0 */
/* input_warning.h - the `warning` of a job: why its input may not be what was meant. */
#ifndef MILLRACE_REPLY_INPUT_WARNING_H
#define MILLRACE_REPLY_INPUT_WARNING_H

#include "common/buf.h"
#include "common/store/record.h"

/* Appends ,"warning":".." if there is a reason. */
void input_warning_put(struct buf *out, const struct record *r);

#endif
