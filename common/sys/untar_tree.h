/* SPDX-License-Identifier: Apache-2.0 */
/* untar_tree.h - an in-memory model of the tree that a tar archive would unpack to.
 *
 * Whether an entry is valid depends on earlier entries. The model lets the gateway, which only reads an archive, refuse
 * the same archives as a worker that unpacks them. */
#ifndef MILLRACE_UNTAR_TREE_H
#define MILLRACE_UNTAR_TREE_H

#include "common/sys/untar.h"

/* A zeroed struct is an empty tree. */
struct untar_tree {
    void  *nodes; /* owned: the root for tsearch */
    size_t count;
    size_t memory; /* bytes of the nodes */
};

/* Adds the entry, whose path is not empty. Returns NULL, or why it is refused, as the end of the sentence "the archive
 * has 'NAME', ...". */
const char *untar_tree_add(struct untar_tree *t, const struct untar_entry *entry);

void untar_tree_free(struct untar_tree *t);

#endif
