/* SPDX-License-Identifier: Apache-2.0 */
/* capacity.h - which kinds the workers take that live now, so that a job for which there is none can say so. */
#ifndef MILLRACE_QUEUE_CAPACITY_H
#define MILLRACE_QUEUE_CAPACITY_H

#include "api/gateway.h"

/* Calls fn, perhaps at once, when it is known which kinds the living workers take, or that nobody can tell.
 */
typedef void   served_fn(void *ctx);
struct served *served_new(struct gateway *gw);
void           served_free(struct served *s); /* behind the store; accepts NULL */
void           served_ask(struct served *s, served_fn *fn, void *ctx);
void           served_note(struct served *s, const json_t *stats); /* an answer of store_stats that another has got */

/* Whether all workers that take the kind (as the store lists them) have fewer slots than a job with these options
 * takes; why has the sentence. */
bool served_is_too_large(const json_t *workers, int kind, const char *cores, const char *memory, struct fault *why);

/* ERR_PARAM: no worker that lives now could ever run this job, and there are some of its kind. Behind served_ask. */
enum err served_check(const struct served *s, int kind, const struct msg *m, struct fault *why) MUST_CHECK;

/* Append ,"blocked":{..} if no worker takes this kind, and ,"no_worker_for":[..] if jobs of some kinds wait for one. */
void served_put_reason(const struct served *s, int kind, struct buf *out);
void served_put_missing(const struct served *s, struct buf *out);

#endif
