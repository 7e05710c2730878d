/* SPDX-License-Identifier: Apache-2.0 */
/* causes.c - the sums are an object "CODE CAUSE" -> {cause, code, count, example, labels}. */
#include "api/jobs/causes.h"

#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/job/report.h"
#include "common/member.h"
#include "common/text.h"

#define CAUSES_MAX 50
#define LABELS_MAX 3 /* as in counts.lua */

/* Returns an owned entry for the jobs of both. newer may be NULL. */
static json_t *merge(const json_t *older, const json_t *newer)
{
    json_t *labels = json_array();

    json_array_extend(labels, json_object_get(older, "labels")); /* does nothing for {}, which is Lua's empty array */
    json_array_extend(labels, json_object_get(newer, "labels"));
    while (json_array_size(labels) > LABELS_MAX)
        json_array_remove(labels, LABELS_MAX);
    return json_pack("{s:s, s:s, s:I, s:s, s:o}", "cause", text_of(older, "cause"), "code", text_of(older, "code"),
                     "count", count_of(older, "count") + count_of(newer, "count"), "example", text_of(older, "example"),
                     "labels", labels);
}

void causes_add(json_t *sums, const json_t *step)
{
    struct buf key = {0};

    for (size_t i = 0; i < json_array_size(step); i++) {
        const json_t *older = json_array_get(step, i);

        key.len = 0;
        buf_printf(&key, "%s %s", text_of(older, "code"), text_of(older, "cause"));
        json_object_set_new(sums, key.data, merge(older, json_object_get(sums, key.data)));
    }
    buf_free(&key);
}

/* Equally frequent causes are ordered by their text, so that the order is stable between requests. */
static int compare(const void *left, const void *right)
{
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;

    if (count_of(a, "count") != count_of(b, "count"))
        return count_of(a, "count") > count_of(b, "count") ? -1 : 1;
    return strcmp(text_of(a, "cause"), text_of(b, "cause"));
}

json_t *causes_most_frequent(json_t *sums)
{
    json_t **all = (json_t **)xcalloc(json_object_size(sums) + 1, sizeof(json_t *)), *first = json_array();
    size_t   count = 0;

    for (void *at = json_object_iter(sums); at; at = json_object_iter_next(sums, at))
        all[count++] = json_object_iter_value(at);
    qsort((void *)all, count, sizeof(json_t *), compare);
    for (size_t i = 0; i < count && i < CAUSES_MAX; i++)
        json_array_append(first, all[i]);
    free((void *)all);
    return first;
}

/* Returns an owned object: a key of sums without its numbers -> that part of sums. */
static json_t *group_similar(json_t *sums)
{
    json_t     *groups = json_object(), *entry;
    const char *key;

    json_object_foreach(sums, key, entry)
    {
        char *pattern = text_without_numbers(key);

        if (!json_object_get(groups, pattern))
            json_object_set_new(groups, pattern, json_object());
        json_object_set(json_object_get(groups, pattern), key, entry);
        free(pattern);
    }
    return groups;
}

static json_t *merge_similar(json_t *group)
{
    json_t *all = NULL;

    for (void *at = json_object_iter(group); at; at = json_object_iter_next(group, at)) {
        json_t *so_far = all, *entry = json_object_iter_value(at);

        all = so_far ? merge(so_far, entry) : merge(entry, NULL);
        json_decref(so_far);
    }
    json_object_set_new(all, "similar", json_true());
    return all;
}

json_t *causes_summarize(json_t *sums)
{
    json_t *groups = group_similar(sums), *merged = json_object(), *first;

    for (void *at = json_object_iter(groups); at; at = json_object_iter_next(groups, at)) {
        json_t *group = json_object_iter_value(at);

        if (json_object_size(group) < SIMILAR_CAUSES_MIN)
            json_object_update(merged, group);
        else
            json_object_set_new(merged, json_object_iter_key(at), merge_similar(group));
    }
    first = causes_most_frequent(merged);
    json_decref(merged);
    json_decref(groups);
    return first;
}
