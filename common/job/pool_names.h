/* SPDX-License-Identifier: Apache-2.0 */
/* pool_names.h - parses the option pools= of a key, for the gateway and for `millrace key`. */
#ifndef MILLRACE_POOL_NAMES_H
#define MILLRACE_POOL_NAMES_H

#include <string.h>

#include "common/job/pool.h"

#define POOL_NAMES_WANTED "the names of up to 8 pools, such as default,large"

/* names must be zeroed. Returns their number, or 0 if the text is no such list. */
static inline int pool_names_read(const char *text, char names[POOLS_MAX][POOL_BYTES])
{
    for (int i = 0; i < POOLS_MAX; i++) {
        size_t len = strcspn(text, ",");

        if (len >= POOL_BYTES || !pool_name_is_valid(memcpy(names[i], text, len)))
            return 0;
        if (!text[len])
            return i + 1;
        text += len + 1;
    }
    return 0;
}

#endif
