/* SPDX-License-Identifier: Apache-2.0 */
/* untar.h - reads a tar archive while it arrives, in pieces of any size, and refuses what could lead out of the folder
 * that it is unpacked into.
 *
 *   untar_new -> untar_feed* -> untar_end -> untar_free
 *
 * Takes what GNU tar, BSD tar and Python write: ustar, GNU's long names, PAX. An entry is a file, a folder, a symbolic
 * link that stays inside, or a second name of an earlier file. Absolute names, names with "..", devices, pipes and
 * sparse files are refused, and so is an entry that does not fit those before it (untar_tree.h). Of two entries with
 * one name the later counts.
 *
 * Source: "Basic Tar Format" and "GNU Extensions to the Archive Format" of the GNU tar manual; pax in POSIX.1-2017.
 */
#ifndef MILLRACE_UNTAR_H
#define MILLRACE_UNTAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

struct untar;

enum untar_type { UNTAR_FILE, UNTAR_FOLDER, UNTAR_LINK, UNTAR_TWIN };

struct untar_entry {
    enum untar_type type;
    const char     *path;   /* relative, without "." and "..", no slash at its end */
    const char     *target; /* of a link, as it is written there; of a twin: the path of the earlier file */
    uint64_t        size;   /* of a file */
    uint32_t        mtime;  /* seconds since 1970; 0: the header has none that fits */
    bool            is_executable;
};

/* Who gets what is inside. Each may be NULL; an error ends the reading and is what untar_feed returns. */
struct untar_face {
    enum err (*begin)(void *ctx, const struct untar_entry *entry, struct fault *why);
    enum err (*bytes)(void *ctx, const char *bytes, size_t len, struct fault *why); /* of the file that was begun */
    enum err (*end)(void *ctx, struct fault *why);                                  /* of that file */
};

/* face and ctx are borrowed until untar_free. */
struct untar *untar_new(const struct untar_face *face, void *ctx);

/* ERR_BODY: it is no tar, or has an entry that is refused. */
enum err untar_feed(struct untar *u, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* All has come. ERR_BODY: it is cut short, or has no entry. */
enum err untar_end(const struct untar *u, struct fault *why) MUST_CHECK;

void untar_free(struct untar *u); /* accepts NULL */

#endif
