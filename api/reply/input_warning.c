/* SPDX-License-Identifier: Apache-2.0 */
/* input_warning.c - the warning of the submit. */
#include "api/reply/input_warning.h"

void input_warning_put(struct buf *out, const struct record *r)
{
    if (r->options[JOB_OPTION_warning]) {
        buf_text(out, ",\"warning\":");
        buf_json(out, r->options[JOB_OPTION_warning]);
    }
}
