/* SPDX-License-Identifier: Apache-2.0 */
/* pages.h - a growing array of bytes, of which only the recently used pages need to be in memory.
 *
 * The array has no end: bytes that were never written are zero. If it is bounded, the other pages are in a temporary
 * file. Like xmalloc, the functions end the process if that file cannot be made, read or written.
 */
#ifndef MILLRACE_CLI_MAP_PAGES_H
#define MILLRACE_CLI_MAP_PAGES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PAGE_BYTES 8192
#define PAGES_RESIDENT 32 /* of a bounded array */

struct pages *pages_new(bool is_bounded);
void          pages_free(struct pages *p); /* accepts NULL */

bool pages_are_bounded(const struct pages *p);

/* Returns the address of a byte; the rest of its page follows it. In a bounded array, the address is valid until
 * PAGES_RESIDENT other pages have been used. */
void *pages_at(struct pages *p, uint64_t offset);

/* The same for an array of items of item_bytes each. No item spans two pages. */
void *pages_item(struct pages *p, size_t index, size_t item_bytes);

#endif
