/* SPDX-License-Identifier: Apache-2.0 */
/* blob_stream.h - a streamed response whose source reads blobs. */
#ifndef MILLRACE_REPLY_BLOB_STREAM_H
#define MILLRACE_REPLY_BLOB_STREAM_H

#include "api/http/http.h"
#include "api/http/range.h"
#include "common/blob/reading.h"

/* As request_answer_stream. The source is read on a thread. */
void answer_blob_stream(struct request *r, int status, const char *content_type, int64_t size,
                        const struct blob_source *source);

/* Answers with a range of an open blob of the directory; fd is taken. On a local file system and without TLS the loop
 * uses sendfile, which is several times faster. */
void answer_blob_file(struct request *r, const struct range *range, const char *content_type, int fd);

#endif
