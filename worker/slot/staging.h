/* SPDX-License-Identifier: Apache-2.0 */
/* staging.h - the steps of an attempt that read and write s3:// objects. Each returns its own step, or the next. */
#ifndef MILLRACE_STAGING_H
#define MILLRACE_STAGING_H

#include "worker/worker.h"

/* Returns w->objects, which the first call makes. */
struct objects *staging_objects(struct worker *w);

struct claim staging_claim(const struct slot *s);

/* For BEGIN: pins the inputs of a job whose submit has not, and binds its message to them. */
enum step staging_pin(struct slot *s);

/* DOWNLOAD: fills the gaps in s->goods.inputs. */
enum step staging_download(struct slot *s);

/* Makes the file for the result, of so many bytes, or with 0 as many as come. ERR_DISK_FULL, ERR_IO. */
enum err staging_create_output(struct slot *s, int64_t bytes, struct fault *why) MUST_CHECK;

/* UPLOAD: sends the executor's result, from its memory or from that file. */
enum step staging_upload(struct slot *s);

/* Remembers the tiles from the answer to a split, for JOIN. */
void staging_take_tiles(struct slot *s, const struct store_reply *reply);

/* JOIN: fetches their results one by one, and uploads the product. */
enum step staging_join(struct slot *s);

/* Cancels what is under way, and closes the files. */
void staging_drop(struct slot *s);

void staging_tick(struct worker *w, int64_t now_ms);

#endif
