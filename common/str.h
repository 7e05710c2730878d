/* SPDX-License-Identifier: Apache-2.0 */
/* str.h - comparing and counting C strings. */
#ifndef MILLRACE_STR_H
#define MILLRACE_STR_H

#include <stdbool.h>
#include <string.h>

static inline bool starts_with(const char *text, const char *start) { return !strncmp(text, start, strlen(start)); }

/* True if the len bytes, which need no NUL, are exactly word. */
static inline bool span_is(const char *bytes, size_t len, const char *word)
{
    return strlen(word) == len && !memcmp(bytes, word, len);
}

/* The length of a list that ends with NULL; 0 if list is NULL. */
static inline size_t strings_count(char *const *list)
{
    size_t count = 0;

    while (list && list[count])
        count++;
    return count;
}

#endif
