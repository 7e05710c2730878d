/* SPDX-License-Identifier: Apache-2.0 */
/* nameset.h - which texts of a plan there are, each with an index.
 *
 * The texts stay where they are: an entry is an offset and a length. Adding and
 * finding take the same time however many there are. The set's memory is bounded
 * if that of the texts is.
 */
#ifndef MILLRACE_CLI_MAP_NAMESET_H
#define MILLRACE_CLI_MAP_NAMESET_H

#include <stddef.h>
#include <stdint.h>

#include "cli/map/core/pages.h"

#define NAMESET_NONE SIZE_MAX

/* Of any text, the same everywhere; all its bits are good. */
uint32_t nameset_hash(const char *text, size_t len);

struct nameset {
    struct pages *texts;   /* borrowed */
    struct pages *entries; /* owned */
    size_t        room, count;
};

/* expected: how many there will be, roughly. */
void nameset_init(struct nameset *s, struct pages *texts, size_t expected);
void nameset_free(struct nameset *s);

/* Adds the len bytes at this offset of the texts. Returns NAMESET_NONE, or the index of the one that was there already
 * and stays. */
size_t nameset_add(struct nameset *s, uint64_t at, size_t len, size_t index);

size_t nameset_find(const struct nameset *s, const char *text, size_t len);

#endif
