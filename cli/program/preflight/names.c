/* SPDX-License-Identifier: Apache-2.0 */
/* names.c - sets and lists of names. */
#include "cli/program/preflight/names.h"

#include <ctype.h>

#include "common/str.h"

const char *names_after(json_t *set, const char *name)
{
    void *at = name ? json_object_iter_next(set, json_object_key_to_iter(name)) : json_object_iter(set);

    return json_object_iter_key(at);
}

void names_put(json_t **set, const char *name, json_t *value)
{
    if (!*set)
        *set = json_object();
    json_object_set_new_nocheck(*set, name, value);
}

void names_add(json_t **set, const char *name) { names_put(set, name, json_true()); }

void names_add_span(json_t **set, const char *name, size_t len)
{
    if (!*set)
        *set = json_object();
    json_object_setn_new_nocheck(*set, name, len, json_true());
}

bool names_has(const json_t *set, const char *name) { return json_object_get(set, name); }

const char *names_at(const json_t *array, size_t i)
{
    const char *text = json_string_value(json_array_get(array, i));

    return text ? text : "";
}

bool names_match(const char *patterns, const char *name)
{
    for (size_t len; (len = strcspn(patterns, " ")); patterns += len + (patterns[len] == ' '))
        if (patterns[len - 1] == '*' ? !strncmp(patterns, name, len - 1) : span_is(patterns, len, name))
            return true;
    return false;
}

bool names_occur(const char *parts, const char *text)
{
    for (size_t len; (len = strcspn(parts, " ")); parts += len + (parts[len] == ' '))
        if (memmem(text, strlen(text), parts, len))
            return true;
    return false;
}

const char *names_find_word(const char *text, const char *word)
{
    for (const char *at = text; *word && (at = strstr(at, word)); at++)
        if ((at == text || !isalnum((unsigned char)at[-1])) && !isalnum((unsigned char)at[strlen(word)]))
            return at;
    return NULL;
}

void names_append(struct buf *list, const char *name) { buf_printf(list, "%s%s", list->len ? ", " : "", name); }

size_t names_length(const char *text)
{
    size_t len = 0;

    while (text[len] == '_' || isalpha((unsigned char)text[len]) || (len && isdigit((unsigned char)text[len])))
        len++;
    return len;
}
