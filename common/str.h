/* SPDX-License-Identifier: Apache-2.0 */
/* str.h - comparing, counting and formatting C strings. */
#ifndef MILLRACE_STR_H
#define MILLRACE_STR_H

#include <stdbool.h>
#include <string.h>

#include "common/buf.h"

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

/* The result is owned. */
static inline char *PRINTF_LIKE(1, 2) xprintf(const char *format, ...)
{
    struct buf text = {0};
    va_list    args;

    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    return buf_detach(&text);
}

#endif
