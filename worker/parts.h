/* SPDX-License-Identifier: Apache-2.0 */
/* parts.h - creates and frees the parts of a worker. Call these in order; parts_free cleans up after a failure. */
#ifndef MILLRACE_PARTS_H
#define MILLRACE_PARTS_H

#include "worker/worker.h"

enum err parts_choose_kinds(struct worker *w, struct fault *why) MUST_CHECK;
enum err parts_read_commands(struct worker *w, struct fault *why) MUST_CHECK;
void     parts_name_worker(struct worker *w);
enum err parts_open_slots(struct worker *w, struct fault *why) MUST_CHECK;
enum err parts_open_blobs(struct worker *w, struct fault *why) MUST_CHECK;
enum err parts_connect_store(struct worker *w, const struct store_events *events, struct fault *why) MUST_CHECK;
enum err parts_connect_broker(struct worker *w, const struct broker_events *events, struct fault *why) MUST_CHECK;
void     parts_close_slots(struct worker *w); /* ends the executors */
void     parts_free(struct worker *w);        /* after the loop's last iteration */

#endif
