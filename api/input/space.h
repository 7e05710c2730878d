/* SPDX-License-Identifier: Apache-2.0 */
/* space.h - a request body waits while fetched results make room for it in the blob directory.
 *
 * Handlers write blobs as the body arrives, and a write that fails cannot be repeated. So the room is made ahead: for
 * the announced length before the handler starts, and after each piece for the reserve of the directory (blob_lack).
 * Nothing is refused here: if there is no room, the handler finds out. */
#ifndef MILLRACE_API_SPACE_H
#define MILLRACE_API_SPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct request;
struct space_wait;

/* Of one request; zeroed at first. */
struct space {
    struct space_wait *wait;         /* not NULL: the request gets no more of its body for now */
    bool               is_announced; /* space_announce has seen it */
    bool               is_watched;   /* its body may become a blob */
    int64_t            announced;    /* bytes of room that its handler has yet to take */
    int64_t            received;     /* bytes that its handler got */
    int64_t            quiet_until;  /* of these: nothing could be removed, so it does not ask again before */
};

/* Before the handler starts; may be repeated. Returns whether the request has to wait, and is woken later. */
bool space_announce(struct request *r);

/* Calls the start of its handler, if that has one. */
void space_start(struct request *r);

/* Passes a piece of the body to its handler. Afterwards the request may have to wait. */
void space_feed(struct request *r, const char *bytes, size_t len);

/* The request is gone. */
void space_end(struct request *r);

#endif
