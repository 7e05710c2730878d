/* SPDX-License-Identifier: Apache-2.0 */
/* input_warning.h - warns of an input object that a job gets in another form than a browser or curl would show. */
#ifndef MILLRACE_REPLY_INPUT_WARNING_H
#define MILLRACE_REPLY_INPUT_WARNING_H

#include "common/buf.h"

/* Appends ,"warning":".." if there is a reason. input_versions: the job's option, or NULL. */
void input_warning_put(struct buf *out, const char *input_versions);

#endif
