/* SPDX-License-Identifier: Apache-2.0 */
/* stored_marks.c - cuts the marks out of the text, so that the other params keep their order and digits. No string in
 * the params can contain a mark, because JSON escapes its quotes. */
#include "common/job/stored_marks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/job/in_place.h"
#include "common/job/msg.h"
#include "common/job/pool.h"
#include "common/str.h"

/* Removes the member that begins with `start`, and one comma. Returns false if there is none. value: the rest of it. */
static bool cut_member(char *params, const char *start, char value[POOL_BYTES])
{
    char *from = strstr(params, start), *to = from ? strpbrk(from, ",}") : nullptr;

    if (!to)
        return false;
    (void)snprintf(value, POOL_BYTES, "%.*s", (int)strcspn(from + strlen(start), "\",}"), from + strlen(start));
    if (*to == ',')
        to++;
    else if (from > params && from[-1] == ',')
        from--;
    memmove(from, to, strlen(to) + 1);
    return true;
}

void stored_marks_read(struct msg *m)
{
    char **cores = &m->options[JOB_OPTION_cores], **pool = &m->options[JOB_OPTION_pool], value[POOL_BYTES];

    if (!strstr(m->params, "\"job."))
        return;
    if (m->options[JOB_OPTION_output_object]) /* else the mark stays, and fails a job that has lost its object */
        (void)cut_member(m->params, "\"job.output\":", value);
    if (cut_member(m->params, "\"job.pool\":\"", value)) {
        m->excludes_default = !*value;
        if (!*pool && pool_name_is_valid(value))
            *pool = xstrdup(value);
    }
    if (msg_is_in_place(m) && cut_member(m->params, "\"job.cores\":\"", value)) {
        free(*cores);
        *cores = job_option_check(JOB_OPTION_cores, value, &(struct fault){}) ? nullptr : xstrdup(value);
    }
}
