/* SPDX-License-Identifier: Apache-2.0 */
/* space.h - pauses a request body while fetched results are deleted to free space for it in the blob directory.
 *
 * Handlers write blobs as the body arrives, and a failed write cannot be repeated. So space is freed in advance: for
 * the announced length before the handler starts, and after each piece for the directory's reserve (blob_lack).
 * Nothing is refused here: if there is no space, the handler's write fails. */
#ifndef MILLRACE_API_SPACE_H
#define MILLRACE_API_SPACE_H

#include <stddef.h>

struct request;
struct space;

/* What the body of a route is. With any value but SPACE_NONE, the route's handler needs start and body. */
enum space_use {
    SPACE_NONE,   /* never a blob */
    SPACE_JOB,    /* a blob if it is large */
    SPACE_BATCH,  /* many jobs, mostly small: its length predicts nothing */
    SPACE_UPLOAD, /* always a blob */
    SPACE_RESULT  /* always a blob, limited by MILLRACE_RESULT_MAX */
};

/* The hooks of http/http.h. space_reserve returns NULL if the body cannot become a blob. */
struct space *space_reserve(struct request *r);
void          space_start(struct space *s);
void          space_body(struct space *s, const char *bytes, size_t len);
void          space_release(struct space *s);

#endif
