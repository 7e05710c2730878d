/* SPDX-License-Identifier: Apache-2.0 */
/* body.h - the body of a submit, read while it arrives into what a message can carry.
 *
 * By its content type it goes to an intake of the kind, or is taken as raw
 * bytes; a form is read part by part for an intake that knows parts, and else
 * holds the one file that is the input. What is beyond inline_max goes to blobs.
 * A large document is read by the thread pool while more of it arrives (ahead.h).
 */
#ifndef MILLRACE_BODY_H
#define MILLRACE_BODY_H

#include "api/http/http.h"
#include "api/input/spill.h"
#include "kinds/kind.h"

struct body;

/* What is known of a body before it comes. */
struct body_head {
    struct request *request; /* is held while what has come is read; NULL: the body comes in one piece, AHEAD_FROM bytes
                                at most of a document */
    const char *type;        /* its Content-Type, borrowed until body_free; NULL */
    const char *media;       /* as struct route has it */
    int64_t     length;      /* -1: not known */
};

/* That of a request. */
struct body_head body_head_of(struct request *r);

/* Decides how the body is read, and refuses by its length what would be refused later. gw and spill are borrowed until
 * body_free. ERR_MEDIA, ERR_BODY, ERR_TOO_LARGE, or that no blob can be begun. */
enum err body_new(const struct body_head *head, struct gateway *gw, const struct kind_spec *kind, struct spill *spill,
                  struct body **out, struct fault *why) MUST_CHECK;

/* Before body_feed: removes from args the parameters that say how to read the body. ERR_PARAM. */
enum err body_take_params(struct body *b, struct args *args, struct fault *why) MUST_CHECK;

/* In place of a body: a blob that there is already. ERR_BODY: the kind takes no file. ERR_NO_BLOB, here or
 * from body_end. */
enum err body_refer(struct body *b, const char *blob, struct fault *why) MUST_CHECK;

/* In place of a body: an object, whose size is bound later (kinds/bind.h). address: borrowed until body_free.
 * ERR_BODY: the kind takes no file, or there is a body. */
enum err body_refer_object(struct body *b, const char *address, struct fault *why) MUST_CHECK;

/* Before body_end: passes each blob that it will look into to spill_want. Fails only as body_end would. */
enum err body_want_blobs(struct body *b, const struct args *args, struct fault *why) MUST_CHECK;

/* May hold the request until what has come is read and written. */
enum err body_feed(struct body *b, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* The bytes that it holds, with the buffers of its blobs; for an intake, an estimate. */
size_t body_memory(const struct body *b);

/* Whether some of the body is still being read; then the request is held until it may be, and asked again. */
bool body_wait(struct body *b);

/* All has come and is read: *out is the caller's. Parameters that the body itself defines are put into args. */
enum err body_end(struct body *b, struct args *args, struct taken *out, struct fault *why) MUST_CHECK;

/* For a job with result_of: body_end then refuses a body that brings an input of its own. */
void body_expect_results(struct body *b);

/* After body_end of such a job: its input as it will be if the results come in a blob, for the kind's check. The name
 * of that blob is made up. *out is the caller's, also after an error. */
enum err body_preview_results(const struct body *b, struct args *args, struct taken *out, struct fault *why) MUST_CHECK;

void body_free(struct body *b); /* accepts NULL */

#endif
