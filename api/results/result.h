/* SPDX-License-Identifier: Apache-2.0 */
/* result.h - GET /jobs/ID/result[?wait=S][&rows=A:B][&cols=C:D][&reduce=N]: the result in
 * the form that Accept asks for, whole, a window of it, a range of its bytes, or a small picture of it. DELETE: it is
 * not needed any more. */
#ifndef MILLRACE_RESULTS_RESULT_H
#define MILLRACE_RESULTS_RESULT_H

#include "api/gateway.h"

extern const struct handler result_handler, result_delete_handler;

/* The result of a completed job, wherever it is; owned by the caller. NULL: it is nowhere. */
struct pieces *result_pieces(struct gateway *gw, const struct store_reply *reply);

#endif
