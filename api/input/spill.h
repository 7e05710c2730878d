/* SPDX-License-Identifier: Apache-2.0 */
/* spill.h - the blobs that one request brings.
 *
 *   1. spill_new   2. spill_create and spill_append, as the body comes   3. spill_seal   4. spill_keep   5. spill_free
 *
 * They are written while the body arrives and sealed together once it was found
 * right. Until spill_keep they are the request's: when it fails at any step, or
 * its client goes, nothing of them is left.
 */
#ifndef MILLRACE_SPILL_H
#define MILLRACE_SPILL_H

#include <stddef.h>
#include <stdint.h>

#include "common/blob/blob.h"
#include "common/err.h"
#include "kinds/kind.h"

#define SPILL_WRITERS_MAX 256 /* of all requests together: each holds a descriptor */

struct caller;
struct gateway;
struct request;
struct spill;
struct spilled; /* one of its blobs */

typedef void spill_fn(void *ctx, enum err e, const struct fault *why);

struct spill *spill_new(struct gateway *gw);

/* Begins a blob. name: NULL for a new one. size, head: as blob_begin has them. *out lives as long as s.
 * ERR_TOO_LARGE: this gateway keeps no blobs. ERR_BUSY: too many are being written. ERR_DISK_FULL,
 * ERR_BLOB_DIR_HANGS. */
enum err spill_create(struct spill *s, const char *name, int64_t size, size_t head, struct spilled **out,
                      struct fault *why) MUST_CHECK;
enum err spill_append(struct spilled *b, const void *bytes, size_t len, struct fault *why) MUST_CHECK;

/* Whether the writer of one of its blobs is behind. Appends are still taken, but stay in memory. */
bool spill_is_behind(const struct spill *s);

/* If s is behind, returns true, and calls fn once when it has caught up or failed. Dropping or sealing s cancels that. */
bool spill_await(struct spill *s, spill_fn *fn, void *ctx);
void spill_cancel_await(struct spill *s);

/* After a piece of the body: holds the request while s is behind. */
void spill_pace_body(struct spill *s, struct request *r);

/* After spill_create in a handler's start: holds the request until the file is open, so that a full disk is refused
 * before the body. */
void spill_hold_head(struct spill *s, struct request *r);

/* The bytes of memory that its unsealed blobs hold between two appends. */
size_t spill_memory(const struct spill *s);

const char *spilled_name(const struct spilled *b);

/* The bytes for the place that spill_create left free in front; copied. */
void spill_set_head(struct spilled *b, const void *head);

/* From now on spill_peek finds only the uploads and programs that this caller may use: an error about the shape of
 * another one would tell what is in it. caller: borrowed while s lives. */
void spill_confine(struct spill *s, const struct caller *caller);

/* Spills with the same `line` end spill_look_up in the order in which they began it, so that the jobs of a batch keep
 * their order. line: a spill without another use, borrowed until then; or NULL. */
void spill_keep_order(struct spill *s, struct spill *line);

/* The name of a result does not tell its owner. These are the jobs whose results a confined spill_peek was asked for,
 * each with a comma; borrowed, NULL: none. Nothing of what it found may be told before they are known to be his. */
const char *spill_unproven(const struct spill *s);

/* From now on spill_resolve gives `name` for the id of this job. name: of a blob that exists, or of one of s. */
void spill_alias(struct spill *s, const char *job, const char *name);

/* As the resolve of struct blobs_face. */
const char *spill_resolve(const struct spill *s, const char *id);

/* Notes that spill_peek will be asked for the first len bytes of this blob. */
void spill_want(struct spill *s, const char *name, size_t len);

/* Looks up all that is wanted; done may be called inside the call. ERR_BUCKET_DOWN, ERR_BLOB_DIR_HANGS; spill_peek
 * reports the others. */
void spill_look_up(struct spill *s, spill_fn *done, void *ctx);

/* As the peek of struct blobs_face. The blob must have been looked up. */
enum err spill_peek(struct spill *s, const char *name, void *bytes, size_t len, size_t *got, uint64_t *size,
                    struct fault *why) MUST_CHECK;

/* The blobs in the order in which they were begun; info is valid once they are sealed. */
size_t                  spill_count(const struct spill *s);
const struct blob_info *spill_info(const struct spill *s, size_t i, const char **name);

/* Seals all of them, at least one; done comes later. When one fails all are removed before done hears of it.
 * wanted_sha256: as blob_seal has it. s must live until then. */
void spill_seal(struct spill *s, const char *wanted_sha256, spill_fn *done, void *ctx);

/* The same for one blob that is to be called by its bytes (blob_seal_by_digest): spill_info tells how. */
void spill_seal_by_digest(struct spill *s, spill_fn *done, void *ctx);

/* The sealed blobs are somebody else's now. */
void spill_keep(struct spill *s);

/* Ends and removes all that has not been kept. */
void spill_drop(struct spill *s);

/* The same, and frees s. Accepts NULL. */
void spill_free(struct spill *s);

/* The gateway stops: no request writes blobs any more. */
void spills_stop(struct gateway *gw);

#endif
