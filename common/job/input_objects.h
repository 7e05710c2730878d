/* SPDX-License-Identifier: Apache-2.0 */
/* input_objects.h - the objects that a job reads, as the option input_versions has them:
 *
 *   {"s3://in/a.npy":{"size":160,"etag":"9b2c..","version":".."},"s3://in/b.npy":{..}}
 *
 * The values are null until the versions are pinned. In the header `input`, the blob "object.N" stands for the Nth of
 * them. That is not a valid blob name, so a worker that knows no objects refuses the job.
 */
#ifndef MILLRACE_INPUT_OBJECTS_H
#define MILLRACE_INPUT_OBJECTS_H

#include <jansson.h>

#include "common/buf.h"
#include "common/job/object.h"

#define INPUT_OBJECTS_MAX 16 /* each blob of a job may be one */

struct input_objects {
    int                   count;
    bool                  is_pinned;
    char                  addresses[INPUT_OBJECTS_MAX][OBJECT_ADDRESS_BYTES];
    struct object_version versions[INPUT_OBJECTS_MAX]; /* if is_pinned */
};

/* text: NULL for a job without objects. False: it is malformed. */
bool input_objects_read(const char *text, struct input_objects *out);

/* Returns the text; owned. */
char *input_objects_write(const struct input_objects *objects);

/* Adds size, etag, version and encoding to a JSON object, and returns that. */
json_t *object_version_to_json(const struct object_version *version, json_t *into);

/* The name that stands for an object among a job's blobs; static. */
const char *input_object_name(int index);

/* The reverse; -1 for any other name. */
int input_object_index(const char *name);

#endif
