/* SPDX-License-Identifier: Apache-2.0 */
/* tiles.h - presents the results of a product's tiles, which lie in one file, as the product. */
#ifndef MILLRACE_OBJECTS_TILES_H
#define MILLRACE_OBJECTS_TILES_H

#include "common/s3/transfer.h"
#include "worker/objects/objects.h"

struct tiles {
    const struct output_file *file;
    struct result_face        face;
    void                     *stream;
};

/* t and file must live as long as *out is read. On success the caller ends with tiles_close. */
enum err tiles_open(struct tiles *t, const struct output_file *file, struct http_body *out,
                    struct fault *why) MUST_CHECK;
void     tiles_close(struct tiles *t);

#endif
