/* SPDX-License-Identifier: Apache-2.0 */
/* causes.c - counts the failed files by cause. */
#include "cli/map/core/causes.h"

#include <stdlib.h>
#include <string.h>

#include "common/job/report.h"
#include "common/text.h"

#define KEPT_MAX 300
#define SHOWN_MAX 10
#define EXAMPLES 3

struct cause {
    char      *text, *pattern; /* owned; the pattern is the text without its numbers */
    bool       is_merged;      /* it counts all causes with its pattern */
    struct buf examples;
    size_t     files;
    size_t     rank; /* by first occurrence */
};

/* Moves the files of all causes with this pattern to the first of them. */
static struct cause *merge(struct causes *c, const char *pattern)
{
    struct cause *first = c->list;

    while (strcmp(first->pattern, pattern) != 0)
        first++;
    for (struct cause *other = first + 1; other < c->list + c->count; other++) {
        if (strcmp(other->pattern, pattern) != 0)
            continue;
        if (first->files <= EXAMPLES)
            buf_printf(&first->examples, ", %s", first->files + other->files > EXAMPLES ? "..." : other->examples.data);
        first->files += other->files;
        other->files = 0;
    }
    first->is_merged = true;
    return first;
}

/* Returns NULL for a new cause if there is no room for it. */
static struct cause *find_or_add(struct causes *c, const char *text, const char *pattern)
{
    size_t similar = 1;

    for (struct cause *one = c->list; one && one < c->list + c->count; one++) {
        if (strcmp(one->pattern, pattern) != 0)
            continue;
        if (one->is_merged || strcmp(one->text, text) == 0)
            return one;
        similar++;
    }
    if (similar >= SIMILAR_CAUSES_MIN)
        return merge(c, pattern);
    if (c->count == KEPT_MAX)
        return NULL;
    if (!c->list)
        c->list = xcalloc(KEPT_MAX, sizeof *c->list);
    c->list[c->count] = (struct cause){.text = xstrdup(text), .pattern = xstrdup(pattern), .rank = c->count};
    return &c->list[c->count++];
}

void causes_add(struct causes *c, const char *cause, const char *file)
{
    char         *pattern = text_without_numbers(cause);
    struct cause *found = find_or_add(c, cause, pattern);

    free(pattern);
    c->files++;
    if (found && found->files++ <= EXAMPLES)
        buf_printf(&found->examples, "%s%s", found->files > 1 ? ", " : "", found->files > EXAMPLES ? "..." : file);
}

static int by_frequency(const void *a, const void *b)
{
    const struct cause *left = a;
    const struct cause *right = b;

    if (left->files != right->files)
        return left->files > right->files ? -1 : 1;
    return (left->rank > right->rank) - (left->rank < right->rank);
}

void causes_put(struct causes *c, struct buf *out)
{
    size_t others = c->files;

    if (c->count)
        qsort(c->list, c->count, sizeof *c->list, by_frequency);
    for (size_t i = 0; i < c->count && i < SHOWN_MAX && c->list[i].files; i++) {
        size_t from = out->len;

        buf_printf(out, "%7zu  %s%s (%s)", c->list[i].files, c->list[i].text,
                   c->list[i].is_merged ? SIMILAR_CAUSES_TEXT : "", c->list[i].examples.data);
        text_tame(out->data + from, out->len - from);
        buf_text(out, "\n");
        others -= c->list[i].files;
    }
    if (others)
        buf_printf(out, "%7zu  with other causes\n", others);
}

void causes_fini(struct causes *c)
{
    for (size_t i = 0; i < c->count; i++) {
        free(c->list[i].text);
        free(c->list[i].pattern);
        buf_free(&c->list[i].examples);
    }
    free(c->list);
}
