/* SPDX-License-Identifier: Apache-2.0 */
/* result.h - GET and DELETE /jobs/ID/result, and GET /jobs/ID/files. */
#ifndef MILLRACE_RESULTS_RESULT_H
#define MILLRACE_RESULTS_RESULT_H

struct gateway;
struct store_reply;

extern const struct handler result_handler, result_delete_handler, files_handler, exception_handler;

/* Returns a reader (owned) for a completed job's result, inline or in blobs. NULL: the result is not available. */
struct pieces *result_pieces(struct gateway *gw, const struct store_reply *reply);

#endif
