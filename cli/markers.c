/* SPDX-License-Identifier: Apache-2.0 */
/* markers.c - a stack of the empty objects that may yet turn out to be folders. */
#include "cli/markers.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "common/str.h"

/* Decides on the held objects, as far as the next name allows. In byte order, "a.txt" lies between "a" and "a/b". */
static void release(struct markers *m, const char *next)
{
    for (; m->count; m->count--) {
        const struct listed *last = &m->held[m->count - 1];
        unsigned char        after = starts_with(next, last->name) ? (unsigned char)next[strlen(last->name)] : 0;

        if (after && after < '/')
            return;
        if (after != '/')
            m->each(m->ctx, last);
        free((void *)last->name);
        free((void *)last->etag);
    }
}

void markers_filter(void *ctx, const struct listed *object)
{
    struct markers *m = ctx;
    const char     *name = object->name;

    release(m, name);
    if (object->size) {
        m->each(m->ctx, object);
    } else if (*name && fnmatch("*/", name, 0) != 0 && fnmatch("*_$folder$", name, 0) != 0) {
        m->held = xrealloc(m->held, (m->count + 1) * sizeof *m->held);
        m->held[m->count++] = (struct listed){xstrdup(name), 0, object->modified_ms, xstrdup(object->etag)};
    }
}

void markers_end(struct markers *m)
{
    release(m, "");
    free(m->held);
    m->held = NULL;
}
