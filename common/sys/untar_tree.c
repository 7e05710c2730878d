/* SPDX-License-Identifier: Apache-2.0 */
/* untar_tree.c - keeps the nodes in a search tree, keyed by parent and name. */
#include "common/sys/untar_tree.h"

#include <limits.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"

#define NODES_MAX 300000 /* bounds the memory: one entry can imply 2,000 folders */
#define NODE_OVERHEAD 56 /* bytes: the node of tsearch, and what malloc adds to both */
#define LEADS_OUT INT_MAX

struct node {
    const struct node *parent; /* NULL at the top */
    const char        *name;   /* without a NUL; in the same allocation */
    size_t             len;
    enum untar_type    type;  /* never UNTAR_HARD_LINK */
    int                climb; /* of a link: the number of ".." that its target begins with */
    bool               has_children;
};

static int compare(const void *a, const void *b)
{
    const struct node *one = a, *other = b;

    if (one->parent != other->parent)
        return (uintptr_t)one->parent < (uintptr_t)other->parent ? -1 : 1;
    if (one->len != other->len)
        return one->len < other->len ? -1 : 1;
    return memcmp(one->name, other->name, one->len);
}

/* Returns the child named by the first component of path, or NULL. */
static struct node *find_child(const struct untar_tree *t, const struct node *parent, const char *path)
{
    struct node **found =
        tfind(&(struct node){.parent = parent, .name = path, .len = strcspn(path, "/")}, &t->nodes, compare);

    return found ? *found : NULL;
}

/* Adds a folder named by the first component of path. */
static struct node *add_child(struct untar_tree *t, struct node *parent, const char *path)
{
    size_t       len = strcspn(path, "/");
    struct node *node = xmalloc(sizeof *node + len);

    *node = (struct node){.parent = parent, .name = memcpy(node + 1, path, len), .len = len, .type = UNTAR_FOLDER};
    if (!tsearch(node, &t->nodes, compare))
        abort();
    if (parent)
        parent->has_children = true;
    t->count++;
    t->memory += sizeof *node + len + NODE_OVERHEAD;
    return node;
}

static const struct node *find(const struct untar_tree *t, const char *path)
{
    const struct node *node = find_child(t, NULL, path);

    while (node && (path = strchr(path, '/')))
        node = find_child(t, node, ++path);
    return node;
}

/* Counts the leading ".." of a link target. A later ".." is refused: the component before it could be a link. */
static int climb_of(const char *target)
{
    int  climb = 0;
    bool has_name = false;

    if (*target == '/' || !*target || strlen(target) >= PATH_MAX)
        return LEADS_OUT;
    for (size_t len; (len = strcspn(target, "/")); target += len + strspn(target + len, "/")) {
        bool is_up = len == 2 && strncmp(target, "..", 2) == 0;

        if (is_up && has_name)
            return LEADS_OUT;
        climb += is_up;
        has_name |= !is_up && !(len == 1 && *target == '.');
    }
    return climb;
}

/* Creates path and its parent folders, with the type and climb of `as`. Returns NULL, or the reason for refusal. */
static const char *put(struct untar_tree *t, const char *path, struct node as)
{
    struct node *node = NULL;
    int          depth = -1;

    for (const char *part = path; *part; part += node->len + (part[node->len] == '/'), depth++) {
        struct node *child = find_child(t, node, part);

        if (node && node->type == UNTAR_LINK)
            return "which lies below a symbolic link; make the archive with tar -h, which follows links";
        if (node && node->type == UNTAR_FILE)
            return "which lies below a file; a name cannot be both a file and a folder";
        if (strcspn(part, "/") > NAME_MAX)
            return "a name with a part of more than 255 bytes, which file systems refuse";
        if (!child && t->count == NODES_MAX)
            return "after too many other files and folders";
        node = child ? child : add_child(t, node, part);
    }
    if (!node || as.climb > depth)
        return "a link that leads out of the folder";
    if (node->has_children && as.type != UNTAR_FOLDER)
        return "which is already a folder with files; a name cannot be both a file and a folder";
    node->type = as.type;
    node->climb = as.climb;
    return NULL;
}

const char *untar_tree_add(struct untar_tree *t, const struct untar_entry *entry)
{
    const struct node *original;

    if (entry->type != UNTAR_HARD_LINK)
        return put(
            t, entry->path,
            (struct node){.type = entry->type, .climb = entry->type == UNTAR_LINK ? climb_of(entry->target) : 0});
    original = find(t, entry->target);
    if (!original || original->type == UNTAR_FOLDER)
        return "a hard link to no earlier file; make the archive with tar --hard-dereference";
    /* A hard link to a symbolic link is a symbolic link, whose target is now relative to another folder. */
    return put(t, entry->path, *original);
}

void untar_tree_free(struct untar_tree *t)
{
    tdestroy(t->nodes, free);
    *t = (struct untar_tree){0};
}
