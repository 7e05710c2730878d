/* SPDX-License-Identifier: Apache-2.0 */
/* environment.c - a single variable is put by a linear search, and many at once with a tree. */
#include "common/sys/environment.h"

#include <search.h>
#include <stdlib.h>

#include "common/str.h"

void environment_put(char ***list, char *pair)
{
    size_t at = 0, len = strcspn(pair, "=") + 1;

    for (; *list && (*list)[at]; at++)
        if (!strncmp((*list)[at], pair, len)) {
            free((*list)[at]);
            (*list)[at] = pair;
            return;
        }
    *list = xrealloc(*list, (at + 2) * sizeof **list);
    (*list)[at] = pair;
    (*list)[at + 1] = NULL;
}

/* a, b: places in a list. */
static int compare_names(const void *a, const void *b)
{
    const char *one = *(char *const *)a, *other = *(char *const *)b;

    return strncmp(one, other, strcspn(one, "=") + 1);
}

static void keep_place(void *place) { (void)place; }

void environment_merge(char **list)
{
    void  *places = NULL;
    size_t count = 0;

    for (char **pair = list; *pair; pair++) {
        char ***first;

        list[count] = *pair;
        if (!(first = (char ***)tsearch((void *)&list[count], &places, compare_names)))
            abort();
        if (*first == &list[count]) {
            count++;
        } else {
            free(**first);
            **first = *pair;
        }
    }
    list[count] = NULL;
    tdestroy(places, keep_place);
}

bool environment_is_allocation(const char *pair)
{
    static const char *const others[] = {"SLURM_ARRAY_", "SLURM_SUBMIT_", "SLURM_JWT=", "SLURM_CONF"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (starts_with(pair, others[i]))
            return false;
    return starts_with(pair, "SLURM_") || starts_with(pair, "SLURMD_") || starts_with(pair, "CUDA_VISIBLE_DEVICES=") ||
           starts_with(pair, "ROCR_VISIBLE_DEVICES=");
}
