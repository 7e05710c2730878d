/* SPDX-License-Identifier: Apache-2.0 */
/* environment.c - a single variable is put by a linear search, and many at once with a hash table. */
#include "common/sys/environment.h"

#include <jansson.h>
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

void environment_merge(char **list)
{
    json_t *places = json_object();
    size_t  count = 0;

    for (char **pair = list; *pair; pair++) {
        char   *name = xmemdup(*pair, strcspn(*pair, "=") + (strchr(*pair, '=') != NULL));
        json_t *place = json_object_get(places, name);

        if (place) {
            free(list[json_integer_value(place)]);
            list[json_integer_value(place)] = *pair;
        } else {
            json_object_set_new_nocheck(places, name, json_integer((json_int_t)count));
            list[count++] = *pair;
        }
        free(name);
    }
    list[count] = NULL;
    json_decref(places);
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
