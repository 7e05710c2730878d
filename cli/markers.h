/* SPDX-License-Identifier: Apache-2.0 */
/* markers.h - removes from a listing the empty objects that only mark folders.
 *
 * For the folder 2026, consoles write "2026/", Hadoop and EMR "2026_$folder$", and some file systems "2026". The last
 * is known only by the keys below it, so an empty object is held until the listing has passed their place. */
#ifndef MILLRACE_CLI_MARKERS_H
#define MILLRACE_CLI_MARKERS_H

#include <stddef.h>
#include <stdint.h>

/* One object of a listing. */
struct listed {
    const char *name; /* its key without the prefix */
    uint64_t    size;
    int64_t     modified_ms;
    const char *etag;
};

/* The caller sets `each` and `ctx`, and zeroes the rest. */
struct markers {
    void (*each)(void *ctx, const struct listed *object); /* gets the objects that are no markers */
    void          *ctx;
    struct listed *held; /* owned, with their texts; each name is the start of the next */
    size_t         count;
};

/* Takes the next object of a listing. ctx: a struct markers. */
void markers_filter(void *ctx, const struct listed *object);

/* Passes on the objects that are still held, and frees them. */
void markers_end(struct markers *m);

#endif
