/* SPDX-License-Identifier: Apache-2.0 */
/* tiff.h - the directories of a TIFF file, read and written. EXIF is a TIFF file without pixels. Pure; takes any bytes.
 *
 *   tiff_open -> tiff_enter -> tiff_next*             reads the tags of one directory
 *   tiff_collect* -> tiff_write                       writes a directory from the tags of other files
 */
#ifndef MILLRACE_IMAGE_TIFF_H
#define MILLRACE_IMAGE_TIFF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

#define TIFF_TAGS_MAX 200         /* that a written directory can have */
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

/* The tags that name a further directory. */
enum { TIFF_TAG_EXIF = 34665, TIFF_TAG_GPS = 34853, TIFF_TAG_INTEROPERABILITY = 40965 };

struct tiff {
    const unsigned char *bytes; /* borrowed */
    size_t               len;
    bool                 is_big;  /* the most significant byte comes first */
    bool                 is_wide; /* BigTIFF: counts and offsets have 8 bytes */
};

struct tiff_dir {
    size_t   at; /* of the next entry; after the last one: of the offset of the next directory */
    uint64_t left;
};

struct tiff_tag {
    unsigned id, type;
    uint64_t count;
    size_t   entry;   /* where the directory has it */
    size_t   at, len; /* its value; len 0 if that is not within the file */
};

/* False if the bytes do not begin like a TIFF file. first: the offset of its first directory. */
bool tiff_open(struct tiff *t, const void *bytes, size_t len, uint64_t *first);

/* False if there is no directory at this offset. */
bool tiff_enter(const struct tiff *t, uint64_t offset, struct tiff_dir *dir);

/* False after the last tag. */
bool tiff_next(const struct tiff *t, struct tiff_dir *dir, struct tiff_tag *tag);

/* The tag of this id in a directory; false if it has none. */
bool tiff_find(const struct tiff *t, uint64_t offset, unsigned id, struct tiff_tag *tag);

/* A number of a tag that has whole ones; 0 if there is none at this index. */
uint64_t tiff_number(const struct tiff *t, const struct tiff_tag *tag, uint64_t index);

/* The same of a tag that has ratios. */
double tiff_ratio(const struct tiff *t, const struct tiff_tag *tag, uint64_t index);

/* A whole number of 1 to 8 bytes, in the order of a file. */
uint64_t tiff_get(const struct tiff *t, size_t at, int bytes);
void     tiff_put(unsigned char *to, bool is_big, uint64_t value, int bytes);

struct tiff_list {
    struct tiff_source {
        const struct tiff *from; /* borrowed until tiff_write */
        struct tiff_tag    tag;
    } tags[TIFF_TAGS_MAX];
    int    count;
    size_t len; /* of the values */
};

/* Adds a tag, unless the list has one of this id, or is full, or the value is not within its file. */
void tiff_add(struct tiff_list *list, const struct tiff *from, const struct tiff_tag *tag);

/* Adds bytes as a tag. as: filled, and borrowed with the bytes until tiff_write. */
void tiff_add_bytes(struct tiff_list *list, struct tiff *as, unsigned id, enum tiff_type type, const void *bytes,
                    size_t len);

/* Appends the directory of these tags, their values, and the directories that they name. start: the offset that
 * out->data has in its file. Returns the offset of the directory. */
uint32_t tiff_write(struct buf *out, size_t start, bool is_big, struct tiff_list *list);

#endif
