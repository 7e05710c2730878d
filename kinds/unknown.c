/* SPDX-License-Identifier: Apache-2.0 */
/* unknown.c - takes the known names from the tables of kinds, parameters and job options. */
#include "kinds/unknown.h"

#include <string.h>

#include "common/str.h"
#include "kinds/kind.h"

enum err refuse_unknown_kind(const char *name, enum err err, struct fault *why)
{
    struct spelling s = spelling_of(name, strlen(name));

    for (int i = 0; i < KIND_COUNT; i++)
        spelling_consider(&s, kinds[i]->name);
    fault_set(why, err, "there is no kind '%.60s'", name);
    spelling_suggest(&s, why);
    return err;
}

void suggest_job_param(const struct kind_spec *kind, struct spelling *s, struct fault *why)
{
    const struct param *p;

    for (int i = 0; (p = kind_param(kind, i)); i++)
        if (p->type != PARAM_REST)
            spelling_consider(s, p->name);
    for (int i = 0; i < JOB_OPTION_COUNT; i++)
        if (!job_options[i].is_internal && (!job_options[i].is_need || kind->runs_programs))
            spelling_consider(s, job_options[i].name);
    spelling_consider(s, "group");
    if (s->best && !span_is(s->given, s->len, s->best)) /* a job option, among the parameters of a message */
        spelling_suggest(s, why);
}
