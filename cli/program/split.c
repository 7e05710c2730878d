/* SPDX-License-Identifier: Apache-2.0 */
/* split.c - finds the sets of similar files that make a program too large.
 *
 * A set is the files of one suffix, mode and size class in one folder. Whether it is data depends on its own size, so
 * an edited script or a new result, which belongs to another set, leaves the archives of data as they are. */
#include "cli/program/split.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/tar.h"

#define BASE_MAX (UINT64_C(64) << 20) /* a higher limit for programs does not change what is data */
#define LARGE_SHARE 64                /* files from this fraction of the base on are a size class of their own */

struct candidate {
    struct sent_file *file;
    uint64_t          bytes;
    const char       *suffix;
    bool              is_large;
    int               depth;   /* the number of slashes in its name */
    int               round;   /* in which it became data, from 1; else 0 */
    size_t            set_len; /* this much of its name identifies its archive within the round */
};

struct splitting {
    struct candidate *all; /* owned */
    size_t            count;
    uint64_t          left_bytes, left_entries; /* of the program's tar */
    int               depth, round;
};

static bool fits(const struct file_list *list, uint64_t limit)
{
    uint64_t bytes = 0;

    for (size_t i = 0; i < list->count; i++)
        bytes += list->files[i].stamp.size;
    return bytes <= SPLIT_MEMORY_MAX && list->count <= SPLIT_ENTRIES_MAX &&
           file_list_tar_bytes(list, PART_PROGRAM) <= limit;
}

/* All numbers, as in "frame.0001", are one suffix. */
static const char *suffix_of(const char *name)
{
    const char *dot = strrchr(basename(name), '.');

    return !dot ? "" : isdigit((unsigned char)dot[1]) ? ".0" : dot;
}

static void make_data(struct splitting *s, struct candidate *c, size_t set_len)
{
    c->round = s->round;
    c->set_len = set_len;
    s->left_bytes -= c->bytes;
    s->left_entries--;
}

static void add_candidate(struct splitting *s, struct sent_file *file, uint64_t base)
{
    struct candidate c = {.file = file, .bytes = sent_file_tar_bytes(file), .suffix = suffix_of(file->name)};

    c.is_large = c.bytes >= base / LARGE_SHARE;
    for (const char *at = file->name; *at; at++)
        c.depth += *at == '/';
    if (c.depth > s->depth)
        s->depth = c.depth;
    if (c.bytes >= base)
        make_data(s, &c, strlen(file->name));
    s->all[s->count++] = c;
}

/* ---- choosing the sets ---- */

static int compare_types(const struct candidate *a, const struct candidate *b)
{
    if (a->file->is_executable != b->file->is_executable)
        return a->file->is_executable - b->file->is_executable;
    return a->is_large != b->is_large ? a->is_large - b->is_large : strcmp(a->suffix, b->suffix);
}

/* Makes the files of one type below any folder adjacent. */
static int by_type(const void *one, const void *other)
{
    const struct candidate *a = one, *b = other;
    int                     order = compare_types(a, b);

    return order ? order : strcmp(a->file->name, b->file->name);
}

static size_t folder_len(const char *name, int depth)
{
    size_t len = 0;

    while (depth--)
        len += strcspn(name + len, "/") + 1;
    return len;
}

/* Makes data of each set of at least `least` bytes in a folder at this depth. Files below `deepest` do not count. */
static void take_sets(struct splitting *s, uint64_t least, int depth, int deepest)
{
    for (struct candidate *first = s->all, *end = s->all + s->count, *next; first < end; first = next) {
        uint64_t bytes = 0;
        size_t   len;

        next = first + 1;
        if (first->depth < depth)
            continue;
        len = folder_len(first->file->name, depth);
        while (next < end && !compare_types(first, next) && !strncmp(first->file->name, next->file->name, len))
            next++;
        for (const struct candidate *c = first; c < next; c++)
            bytes += !c->round && c->depth <= deepest ? c->bytes : 0;
        for (struct candidate *c = first; bytes >= least && c < next; c++)
            if (!c->round && c->depth <= deepest)
                make_data(s, c, len);
    }
}

/* The folders of the working directory are never joined: one of them may hold the results. */
static void take_round(struct splitting *s, uint64_t least)
{
    s->round++;
    for (int depth = s->depth; depth >= 0; depth--) {
        take_sets(s, least, depth, depth);
        if (depth)
            take_sets(s, least, depth, s->depth);
    }
}

/* ---- dividing them into archives ---- */

static int compare_sets(const struct candidate *a, const struct candidate *b)
{
    int order = memcmp(a->file->name, b->file->name, a->set_len < b->set_len ? a->set_len : b->set_len);

    if (a->round != b->round)
        return a->round - b->round;
    return order ? order : (int)a->set_len - (int)b->set_len;
}

static int by_set(const void *one, const void *other)
{
    const struct candidate *a = one, *b = other;
    int                     order = compare_sets(a, b);

    return order ? order : strcmp(a->file->name, b->file->name);
}

/* The first `separate` sets share no archive with others. Returns as split_files does. */
static int fill_parts(const struct splitting *s, int separate, uint64_t limit)
{
    uint64_t bytes = 0;
    int      parts = 0, entries = 0;

    for (const struct candidate *c = s->all; c < s->all + s->count; c++) {
        if (!c->round)
            continue;
        if (!parts || (compare_sets(c - 1, c) && separate-- > 0) || bytes + c->bytes > limit ||
            entries == SPLIT_ENTRIES_MAX) {
            parts++;
            bytes = TAR_END_BYTES;
            entries = 0;
        }
        bytes += c->bytes;
        entries++;
        c->file->part = parts;
        if (bytes > limit || parts > SPLIT_PARTS_MAX)
            return -1;
    }
    return parts;
}

int split_files(struct file_list *list, struct split_limits limits)
{
    uint64_t         base = limits.program < BASE_MAX ? limits.program : BASE_MAX;
    struct splitting s = {.round = 1};
    int              parts = -1;

    if (fits(list, limits.program))
        return 0;
    s.left_bytes = file_list_tar_bytes(list, PART_PROGRAM);
    s.left_entries = list->count;
    s.all = xcalloc(list->count, sizeof *s.all);
    for (struct sent_file *file = list->files; file < list->files + list->count; file++)
        if (file->part == PART_PROGRAM && !file->contents && !sent_file_is_folder(file))
            add_candidate(&s, file, base);
    qsort(s.all, s.count, sizeof *s.all, by_type);
    for (uint64_t least = base; least && (s.left_bytes > base || s.left_entries > SPLIT_ENTRIES_MAX); least /= 2)
        take_round(&s, least);
    qsort(s.all, s.count, sizeof *s.all, by_set);
    for (int separate = SPLIT_PARTS_MAX - 1; parts < 0 && separate >= 0; separate--)
        parts = fill_parts(&s, separate, limits.data);
    free(s.all);
    return parts;
}
