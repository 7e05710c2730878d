/* SPDX-License-Identifier: Apache-2.0 */
/* bind.c - completes a job's input with what its objects turn out to be. */
#include "kinds/bind.h"

#include <stdlib.h>

/* The objects of a job with data need not be its input. */
static bool has_object_as_body(const json_t *refs)
{
    const json_t *body = json_object_get(refs, "body"), *blobs = json_object_get(refs, "blobs");
    const char   *name = json_string_value(json_array_get(blobs, (size_t)json_integer_value(body)));

    return !json_object_get(refs, "data") || (body && name && input_object_index(name) == 0);
}

enum err input_bind(const struct kind_spec *kind, const struct input_objects *objects, const struct buf *starts,
                    struct args *args, char **refs, struct fault *why)
{
    json_t  *doc = json_loads(*refs, 0, NULL);
    enum err e = ERR_OK;

    if (!json_is_object(doc))
        e = fault_set(why, ERR_BODY, "the job has input objects, and its header input does not refer to them");
    else if (kind->bind)
        e = kind->bind(objects, starts, args, doc, why);
    else if (has_object_as_body(doc))
        json_object_set_new(doc, "size", json_integer(objects->versions[0].size));
    if (!e) {
        free(*refs);
        *refs = json_dumps(doc, JSON_COMPACT);
    }
    json_decref(doc);
    return e;
}
