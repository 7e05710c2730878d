/* SPDX-License-Identifier: Apache-2.0 */
/* untar_tree.h - the tree that the entries of a tar would make, kept in memory.
 *
 * Whether an entry can be unpacked depends on those before it. With this tree the gateway, which only reads an archive,
 * refuses the same ones as a worker that unpacks it.
 */
#ifndef MILLRACE_UNTAR_TREE_H
#define MILLRACE_UNTAR_TREE_H

#include "common/sys/untar.h"

/* A zeroed one is empty. */
struct untar_tree {
    void  *nodes; /* owned; of tsearch */
    size_t count;
};

/* Adds the entry, whose path is not empty. Returns NULL, or why it is refused, as the end of the sentence "the archive
 * has 'NAME', ...". */
const char *untar_tree_add(struct untar_tree *t, const struct untar_entry *entry);

void untar_tree_free(struct untar_tree *t);

#endif
