/* SPDX-License-Identifier: Apache-2.0 */
/* omitted.c - lists omitted files by reason. */
#include "cli/program/omitted.h"

#include <stdlib.h>
#include <string.h>

#define EXAMPLES_MAX 3

static const struct {
    const char *one, *many;
} labels[OMITTED_REASONS] = {
    [OMITTED_SECRET] = {"secret of a fleet, never sent", "secrets of a fleet, never sent"},
    [OMITTED_IGNORED] = {"by .gitignore", "by .gitignore"},
    [OMITTED_HIDDEN] = {"hidden", "hidden"},
    [OMITTED_GIT_FAILED] = {"hidden, for which `git ls-files` failed", "hidden, for which `git ls-files` failed"},
    [OMITTED_HIDDEN_LINK] = {"link to a hidden file", "links to hidden files"},
    [OMITTED_FOLDER_LINK] = {"link to a folder", "links to folders"},
    [OMITTED_SPECIAL] = {"broken link or special file", "broken links or special files"},
};

void omitted_add(struct omitted *o, const char *name, const char *shown, enum omission_reason reason)
{
    o->list = xrealloc(o->list, (o->count + 1) * sizeof *o->list);
    o->list[o->count++] = (struct omission){xstrdup(name), xstrdup(shown), reason};
}

static int by_name_and_reason(const void *a, const void *b)
{
    const struct omission *one = a, *other = b;
    int                    order = strcmp(one->name, other->name);

    order = order ? order : (int)one->reason - (int)other->reason;
    return order ? order : strcmp(one->shown, other->shown);
}

void omitted_print(struct omitted *o, bool (*is_sent)(const void *ctx, const char *name), const void *ctx,
                   struct buf *line)
{
    struct buf examples[OMITTED_REASONS] = {{0}};
    size_t     counts[OMITTED_REASONS] = {0};
    bool       has_begun = false, has_remedy = false;

    if (o->count)
        qsort(o->list, o->count, sizeof *o->list, by_name_and_reason);
    for (size_t i = 0; i < o->count; i++) {
        const struct omission *one = &o->list[i];

        if ((i && strcmp(one->name, o->list[i - 1].name) == 0) || is_sent(ctx, one->name))
            continue;
        if (++counts[one->reason] <= EXAMPLES_MAX)
            buf_printf(&examples[one->reason], "%s%s", counts[one->reason] > 1 ? ", " : "", one->shown);
    }
    for (size_t r = 0; r < OMITTED_REASONS; r++) {
        if (counts[r])
            buf_printf(line, "%s %zu %s (%s%s)", has_begun ? "," : "left out of the program:", counts[r],
                       counts[r] == 1 ? labels[r].one : labels[r].many, examples[r].data,
                       counts[r] > EXAMPLES_MAX ? ", ..." : "");
        has_begun |= counts[r] > 0;
        has_remedy |= counts[r] && r != OMITTED_SECRET && r != OMITTED_SPECIAL;
        buf_free(&examples[r]);
    }
    if (has_remedy)
        buf_printf(line, "; to send one, name it with --with");
    if (counts[OMITTED_FOLDER_LINK])
        buf_printf(line, "; to write through a link to another disk, use `sweep --in-place`");
}

void omitted_free(struct omitted *o)
{
    for (size_t i = 0; i < o->count; i++) {
        free(o->list[i].name);
        free(o->list[i].shown);
    }
    free(o->list);
    *o = (struct omitted){0};
}
