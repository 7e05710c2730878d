/* SPDX-License-Identifier: Apache-2.0 */
/* member.h - members of a JSON object, with a default if one is missing or has another type.
 *
 * object may be NULL. Strings are borrowed from it. */
#ifndef MILLRACE_MEMBER_H
#define MILLRACE_MEMBER_H

#include <jansson.h>
#include <stdint.h>

static inline const char *text_or(const json_t *object, const char *name, const char *fallback)
{
    const char *text = json_string_value(json_object_get(object, name));

    return text ? text : fallback;
}

static inline const char *text_of(const json_t *object, const char *name) { return text_or(object, name, ""); }

/* Any integer, or 0. */
static inline int64_t count_of(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

#endif
