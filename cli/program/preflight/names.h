/* SPDX-License-Identifier: Apache-2.0 */
/* names.h - sets and lists of names. A set is a JSON object, which keeps the order of insertion. */
#ifndef MILLRACE_CLI_PREFLIGHT_NAMES_H
#define MILLRACE_CLI_PREFLIGHT_NAMES_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"

/* Declares `name` for each member of the set, which may be NULL. */
#define NAMES_EACH(name, set) for (const char *name = NULL; ((name) = names_after(set, name));) /* NOLINT: declares */

/* name: NULL for the first, or an earlier result. Returns NULL after the last. */
const char *names_after(json_t *set, const char *name);

/* Creates the set if it is NULL. value is taken. Names need not be UTF-8. */
void names_put(json_t **set, const char *name, json_t *value);
void names_add(json_t **set, const char *name);
void names_add_span(json_t **set, const char *name, size_t len);
bool names_has(const json_t *set, const char *name);

/* The text at that position of an array, or "". */
const char *names_at(const json_t *array, size_t i);

/* patterns: separated by blanks. A star at the end of one matches any rest. */
bool names_match(const char *patterns, const char *name);

/* True if the text contains one of the parts, which are separated by blanks. */
bool names_occur(const char *parts, const char *text);

/* Returns the first place of the word in the text that has no letter or digit on either side, or NULL. */
const char *names_find_word(const char *text, const char *word);

/* Appends to a list for a message: "a, b". */
void names_append(struct buf *list, const char *name);

/* The length of the variable's name at the start of text; 0 if there is none. */
size_t names_length(const char *text);

#endif
