/* SPDX-License-Identifier: Apache-2.0 */
/* blob_stream.h - a streamed response whose source reads blobs. */
#ifndef MILLRACE_REPLY_BLOB_STREAM_H
#define MILLRACE_REPLY_BLOB_STREAM_H

#include "api/http/http.h"
#include "common/blob/reading.h"

/* As request_answer_stream. With a bucket, the source is read on a thread. */
void answer_blob_stream(struct request *r, int status, const char *content_type, int64_t size,
                        const struct blob_source *source);

#endif
