/* SPDX-License-Identifier: Apache-2.0 */
/* tiff.h - reads and writes TIFF directories (IFDs), which EXIF also uses.
 *
 *   tiff_open -> tiff_enter -> tiff_next*     reads the tags of one directory
 *   tiff_add* -> tiff_write                   writes a directory from the tags of other files */
#ifndef MILLRACE_IMAGE_TIFF_H
#define MILLRACE_IMAGE_TIFF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

#define TIFF_TAGS_MAX 200         /* in a written directory */
#define TIFF_VALUES_MAX (8 << 20) /* bytes of their values together */

enum tiff_type {
    TIFF_BYTE = 1,
    TIFF_ASCII,
    TIFF_SHORT,
    TIFF_LONG,
    TIFF_RATIONAL,
    TIFF_UNDEFINED = 7,
    TIFF_DOUBLE = 12
};

/* The tags that point to a subdirectory. */
enum { TIFF_TAG_EXIF = 34665, TIFF_TAG_GPS = 34853, TIFF_TAG_INTEROPERABILITY = 40965 };

struct tiff {
    const unsigned char *bytes; /* borrowed */
    size_t               len;
    bool                 is_big_endian;
    bool                 is_bigtiff; /* BigTIFF: counts and offsets have 8 bytes */
};

struct tiff_dir {
    size_t   at; /* offset of the next entry; after the last one, of the link to the next directory */
    uint64_t left;
};

struct tiff_tag {
    unsigned id, type;
    uint64_t count;
    size_t   entry;   /* offset of the directory entry */
    size_t   at, len; /* the value; len is 0 if the value is outside the file */
};

/* Returns false if the bytes do not start like a TIFF file. *first: the offset of the first directory. */
bool tiff_open(struct tiff *t, const void *bytes, size_t len, uint64_t *first);

/* False if there is no directory at this offset. */
bool tiff_enter(const struct tiff *t, uint64_t offset, struct tiff_dir *dir);

/* False after the last tag. */
bool tiff_next(const struct tiff *t, struct tiff_dir *dir, struct tiff_tag *tag);

/* False if the directory at `offset` lacks the tag. */
bool tiff_find(const struct tiff *t, uint64_t offset, unsigned id, struct tiff_tag *tag);

/* Element `index` of an integer tag; 0 if there is none. */
uint64_t tiff_number(const struct tiff *t, const struct tiff_tag *tag, uint64_t index);

/* Element `index` of a rational tag; 0 if there is none. */
double tiff_ratio(const struct tiff *t, const struct tiff_tag *tag, uint64_t index);

/* An integer of 1 to 8 bytes in the file's byte order. */
uint64_t tiff_get(const struct tiff *t, size_t at, int bytes);
void     tiff_put(unsigned char *to, bool is_big_endian, uint64_t value, int bytes);

struct tiff_list {
    struct tiff_source {
        const struct tiff *from; /* borrowed until tiff_write */
        struct tiff_tag    tag;
    } tags[TIFF_TAGS_MAX];
    int    count;
    size_t len; /* of the values */
};

/* Adds a tag, unless the list already has this id, the list is full, or the value is outside its file. */
void tiff_add(struct tiff_list *list, const struct tiff *from, const struct tiff_tag *tag);

/* Adds bytes as a tag. Fills *source, which like the bytes must stay valid until tiff_write. */
void tiff_add_bytes(struct tiff_list *list, struct tiff *source, unsigned id, enum tiff_type type, const void *bytes,
                    size_t len);

/* Appends a directory of these tags, with their values and subdirectories. start: the file offset of out->data. Returns
 * the directory's file offset. */
uint32_t tiff_write(struct buf *out, size_t start, bool is_big_endian, struct tiff_list *list);

#endif
