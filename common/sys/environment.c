/* SPDX-License-Identifier: Apache-2.0 */
/* environment.c - a list of variables is short enough for a linear search. */
#include "common/sys/environment.h"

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

bool environment_is_allocation(const char *pair)
{
    static const char *const others[] = {"SLURM_ARRAY_", "SLURM_SUBMIT_", "SLURM_JWT=", "SLURM_CONF"};

    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (starts_with(pair, others[i]))
            return false;
    return starts_with(pair, "SLURM_") || starts_with(pair, "SLURMD_") || starts_with(pair, "CUDA_VISIBLE_DEVICES=") ||
           starts_with(pair, "ROCR_VISIBLE_DEVICES=");
}
