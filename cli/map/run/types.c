/* SPDX-License-Identifier: Apache-2.0 */
/* types.c - compares the outputs that the journal names. */
#include "cli/map/run/types.h"

#include <string.h>
#include <strings.h>

#include "cli/map/core/choice.h"
#include "cli/map/core/names.h"
#include "cli/messages.h"
#include "common/job/object.h"

static bool is_tar(const char *name)
{
    const char *dot = strrchr(name, '.');

    return dot && strcasecmp(dot, ".tar") == 0;
}

/* A result is a tar only if the program wrote several files, so the form can differ from one input to the next. */
static void warn_of_mixed_outputs(const struct state *st, const struct plan *p)
{
    bool          is_sent = target_is_of_kind(st->target, "run");
    size_t        tars = 0;
    size_t        others = 0;
    struct buf    memory = {0};
    struct ending end;

    if (!is_sent && !target_is_of_kind(st->target, "command"))
        return;
    for (size_t i = 0; i < p->count; i++)
        if (plan_at(p, i)->state == PLAN_DONE && !plan_at(p, i)->is_gone && !is_tar(plan_name(p, i)) &&
            state_read_end(st, p, i, &memory, &end))
            ++*(is_tar(end.output) ? &tars : &others);
    buf_free(&memory);
    if (tars && others)
        complain("the outputs have two forms: %zu as a tar, where the program wrote several files into {out}, and %zu "
                 "as the only file that it wrote; %s",
                 tars, others,
                 is_sent ? "a new run with --param output=tar makes a tar of each"
                         : "a command that writes the tar itself gives one form");
}

/* An object gets its name before the type of the result is known. With --extension, only a tar is a surprise. */
static void warn_of_misnamed_objects(const struct state *st, const struct plan *p)
{
    char          given[CHOICE_EXTENSION_BYTES];
    bool          is_given = choice_extension(st->choice, given);
    size_t        count = 0;
    struct buf    memory = {0};
    struct buf    example = {0};
    struct ending end;

    for (size_t i = 0; i < p->count; i++) {
        const char *missing = NULL;

        if (plan_at(p, i)->state == PLAN_DONE && !plan_at(p, i)->is_gone && state_read_end(st, p, i, &memory, &end))
            missing = names_missing_extension(end.output, end.type);
        if (missing && (!is_given || !strcmp(missing, "tar")) && !count++)
            buf_printf(&example, "%s is a %s file", end.output, missing);
    }
    if (count)
        complain(
            "%zu output objects lack the extension of their type: %s. An object is named before its job runs; in a "
            "new run, --extension sets the extension, and --param output=tar makes a tar of each result of your "
            "own program",
            count, example.data);
    buf_free(&memory);
    buf_free(&example);
}

void types_warn(const struct state *st, const struct plan *p)
{
    if (object_has_scheme(st->output))
        warn_of_misnamed_objects(st, p);
    else
        warn_of_mixed_outputs(st, p);
}
