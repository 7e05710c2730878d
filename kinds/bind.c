/* SPDX-License-Identifier: Apache-2.0 */
/* bind.c - completes a job's input with what its objects turn out to be. */
#include "kinds/bind.h"

#include <stdlib.h>

enum err input_bind(const struct kind_spec *kind, const struct input_objects *objects, const struct buf *starts,
                    struct args *args, char **refs, struct fault *why)
{
    json_t  *doc = json_loads(*refs, 0, NULL);
    enum err e = ERR_OK;

    if (!json_is_object(doc))
        e = fault_set(why, ERR_BODY, "the job has input objects, and its header input does not refer to them");
    else if (kind->bind)
        e = kind->bind(objects, starts, args, doc, why);
    else
        json_object_set_new(doc, "size", json_integer(objects->versions[0].size));
    if (!e) {
        free(*refs);
        *refs = json_dumps(doc, JSON_COMPACT);
    }
    json_decref(doc);
    return e;
}
