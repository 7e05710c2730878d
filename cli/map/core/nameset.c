/* SPDX-License-Identifier: Apache-2.0 */
/* nameset.c - see the header: open addressing, never more than half full. */
#include "cli/map/core/nameset.h"

#include <string.h>

struct nameset_entry {
    uint64_t at;
    uint32_t len;
    uint32_t hash;
    size_t   number; /* the index plus 1; 0: the entry is free */
};

uint32_t nameset_hash(const char *text, size_t len)
{
    uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */

    for (size_t i = 0; i < len; i++)
        hash = (hash ^ (unsigned char)text[i]) * UINT64_C(1099511628211);
    return (uint32_t)(hash ^ hash >> 32);
}

void nameset_init(struct nameset *s, struct pages *texts, size_t expected)
{
    *s = (struct nameset){.texts = texts, .entries = pages_new(pages_are_bounded(texts)), .room = 64};
    while (s->room < expected * 2)
        s->room *= 2;
}

void nameset_free(struct nameset *s)
{
    pages_free(s->entries);
    s->entries = NULL;
}

static struct nameset_entry *entry_at(const struct nameset *s, size_t place)
{
    return pages_item(s->entries, place & (s->room - 1), sizeof(struct nameset_entry));
}

/* The entry of this text, or the free one where it belongs. With a text of NULL, always a free one. */
static struct nameset_entry *seek(const struct nameset *s, const char *text, size_t len, uint32_t hash)
{
    for (size_t place = hash;; place++) {
        struct nameset_entry *entry = entry_at(s, place);

        if (!entry->number ||
            (text && entry->hash == hash && entry->len == len && !memcmp(pages_at(s->texts, entry->at), text, len)))
            return entry;
    }
}

static void grow(struct nameset *s)
{
    struct nameset old = *s;

    nameset_init(s, old.texts, old.room);
    s->count = old.count;
    for (size_t i = 0; i < old.room; i++) {
        struct nameset_entry entry = *entry_at(&old, i);

        if (entry.number)
            *seek(s, NULL, 0, entry.hash) = entry;
    }
    nameset_free(&old);
}

size_t nameset_add(struct nameset *s, uint64_t at, size_t len, size_t index)
{
    const char           *text = pages_at(s->texts, at);
    uint32_t              hash = nameset_hash(text, len);
    struct nameset_entry *entry = seek(s, text, len, hash);

    if (entry->number)
        return entry->number - 1;
    *entry = (struct nameset_entry){.at = at, .len = (uint32_t)len, .hash = hash, .number = index + 1};
    if (++s->count * 2 > s->room)
        grow(s);
    return NAMESET_NONE;
}

size_t nameset_find(const struct nameset *s, const char *text, size_t len)
{
    size_t number = seek(s, text, len, nameset_hash(text, len))->number;

    return number ? number - 1 : NAMESET_NONE;
}
