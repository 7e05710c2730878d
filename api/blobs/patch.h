/* SPDX-License-Identifier: Apache-2.0 */
/* patch.h - PUT /programs?base=ID: makes a program's tar from a patch and an earlier program of the same sender.
 *
 *   patch_new -> patch_add* -> patch_measure -> patch_apply -> patch_free
 *
 * A patch is a series of steps. Each is a line "NEW OFFSET LENGTH\n" of three decimal numbers, followed by NEW bytes.
 * It gives these bytes, and then LENGTH bytes of the base from OFFSET on. The result is an ordinary program, so workers
 * know nothing of patches. */
#ifndef MILLRACE_BLOBS_PATCH_H
#define MILLRACE_BLOBS_PATCH_H

#include "api/http/http.h"

struct patch;
struct spill;

struct patch_target {
    enum err (*append)(void *ctx, const char *bytes, size_t len, struct fault *why);
    void (*done)(void *ctx, enum err e, const struct fault *why); /* once, perhaps inside patch_apply */
    void         *ctx;
    struct spill *spill; /* that append writes to; the next slice waits while it is behind */
};

/* base: the id of a program; borrowed, like the request. */
struct patch *patch_new(struct request *r, const char *base);

/* ERR_TOO_LARGE if the gateway's bodies, with more_bytes, hold more memory than patches may use. */
enum err patch_check_budget(const struct patch *p, size_t more_bytes, struct fault *why) MUST_CHECK;

size_t patch_memory(const struct patch *p); /* bytes */

/* Takes a piece of the body. ERR_TOO_LARGE: by itself, or for the budget. */
enum err patch_add(struct patch *p, const char *bytes, size_t len, struct fault *why) MUST_CHECK;

/* *bytes: the size of the result. ERR_BODY: it is no patch. */
enum err patch_measure(const struct patch *p, uint64_t *bytes, struct fault *why) MUST_CHECK;

/* Passes the result to the target, a slice at a time. The request must wait until done is called:
 * with ERR_NO_BLOB, ERR_BODY, ERR_BUCKET_DOWN, ERR_BLOB_DIR_HANGS, ERR_BUSY, ERR_IO or an error of append. */
void patch_apply(struct patch *p, struct patch_target target);

void patch_free(struct patch *p); /* accepts NULL */

#endif
