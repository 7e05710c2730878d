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

/* Both are lists with commas. CUDA takes -1 for no GPU. */
static bool are_among(const char *wanted, const char *given)
{
    char *all = xprintf(",%s,-1,", given);
    bool  is_found = true;

    for (size_t len; is_found && *wanted; wanted += len + (wanted[len] == ',')) {
        char *one;

        len = strcspn(wanted, ",");
        one = xprintf(",%.*s,", (int)len, wanted);
        is_found = len && strstr(all, one);
        free(one);
    }
    free(all);
    return is_found;
}

char *environment_gpus(char *const *listed)
{
    const char *own = getenv(ENVIRONMENT_GPUS);

    for (; own && listed && *listed; listed++)
        if (starts_with(*listed, ENVIRONMENT_GPUS "=") && are_among(*listed + strlen(ENVIRONMENT_GPUS "="), own))
            return NULL;
    return own ? xprintf(ENVIRONMENT_GPUS "=%s", own) : NULL;
}

bool environment_is_allocation(const char *pair)
{
    static const char *const others[] = {"SLURM_ARRAY_", "SLURM_SUBMIT_", "SLURM_JWT=", "SLURM_CONF"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (starts_with(pair, others[i]))
            return false;
    return starts_with(pair, "SLURM_") || starts_with(pair, "SLURMD_") || starts_with(pair, ENVIRONMENT_GPUS "=") ||
           starts_with(pair, "ROCR_VISIBLE_DEVICES=");
}
