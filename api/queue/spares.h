/* SPDX-License-Identifier: Apache-2.0 */
/* spares.h - the service that keeps a spare copy of each new job's message, in case the broker loses it.
 *
 *   spare_begin, with the publish -> spare_save, with the accept; or spare_abandon
 *
 * For a job with an unconfirmed record, both may come before the publish if it has reuse=1, blobs or input objects. */
#ifndef MILLRACE_QUEUE_SPARES_H
#define MILLRACE_QUEUE_SPARES_H

#include "common/store/store.h"

#define SPARE_WRITERS_MAX 64 /* each has a descriptor */

struct gateway;
struct spare;
struct spares;

void spares_start(struct gateway *gw);
void spares_stop(struct gateway *gw); /* copies that have not reached the store end with STORE_DOWN */
void spares_free(struct gateway *gw);
void spares_send_waiting(struct spares *all); /* call it after Redis was lost, or has answered */

/* Takes a reference to m, and starts to write a large message to a blob. NULL if the job's record has the message. */
struct spare *spare_begin(struct gateway *gw, struct msg *m);

/* OK: the copy is stored, the job has ended, or there is no space for a copy. DOWN: Redis has not answered. */
typedef void spare_fn(void *ctx, enum store_answer answer);

/* Each takes the spare. fn is called inside the call only after spares_stop. spare_abandon accepts NULL. */
void spare_save(struct spare *spare, spare_fn *fn, void *ctx);
void spare_abandon(struct spare *spare);

/* Whether this valid name is that of a spare copy. No client may learn it: the blob has a job's input and variables. */
bool spare_is_blob_name(const char *name);

#endif
