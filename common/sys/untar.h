/* SPDX-License-Identifier: Apache-2.0 */
/* untar.h - parses a tar archive in pieces of any size, and refuses entries that could escape the target folder.
 *
 *   untar_new -> untar_feed* -> untar_end -> untar_free
 *
 * Accepts what GNU tar, BSD tar and Python write: ustar, GNU long names, PAX. An entry is a file, a folder, a symbolic
 * link that stays inside, or a hard link to an earlier file. Refuses absolute names, "..", devices, pipes, sparse
 * files, and entries that conflict with earlier ones (untar_tree.h). Of two entries with one name, the later wins.
 *
 * Source: "Basic Tar Format" and "GNU Extensions to the Archive Format" of the GNU tar manual; pax in POSIX.1-2017. */
#ifndef MILLRACE_UNTAR_H
#define MILLRACE_UNTAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

struct untar;

enum untar_type { UNTAR_FILE, UNTAR_FOLDER, UNTAR_LINK, UNTAR_HARD_LINK };

struct untar_entry {
    enum untar_type type;
    const char     *path;   /* relative, without "." and "..", no slash at its end */
    const char     *target; /* of a symbolic link, verbatim; of a hard link, the earlier file's path */
    uint64_t        size;   /* of a file */
    uint32_t        mtime;  /* seconds since 1970; 0 if missing or out of range */
    bool            is_executable;
    uint32_t        mtime_ns; /* its fraction, from tar_begin_exact_file; else 0 */
    mode_t          closed;   /* tar_closed of its mode */
};

/* Each callback may be NULL. An error stops the parsing, and untar_feed returns it. */
struct untar_callbacks {
    enum err (*begin)(void *ctx, const struct untar_entry *entry, struct fault *why);
    enum err (*bytes)(void *ctx, const char *bytes, size_t len, struct fault *why); /* contents of the current file */
    enum err (*end)(void *ctx, struct fault *why);                                  /* of the current file */
};

/* callbacks and ctx are borrowed until untar_free. */
struct untar *untar_new(const struct untar_callbacks *callbacks, void *ctx);

/* ERR_BODY: the input is not a tar archive, or an entry is refused. */
enum err untar_feed(struct untar *u, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Call at the end of the input. ERR_BODY: the archive is truncated or empty. */
enum err untar_end(const struct untar *u, struct fault *why) MUST_CHECK;

/* The bytes that it holds, roughly. They grow with the number of names. */
size_t untar_memory(const struct untar *u);

void untar_free(struct untar *u); /* accepts NULL */

#endif
