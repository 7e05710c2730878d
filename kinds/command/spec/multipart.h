/* SPDX-License-Identifier: Apache-2.0 */
/* multipart.h - a struct intake that turns the files of a form into one input: their concatenated bytes, and a list of
 * names and sizes. */
#ifndef MILLRACE_COMMAND_MULTIPART_H
#define MILLRACE_COMMAND_MULTIPART_H

#include "kinds/kind.h"

void    *multipart_begin(const struct limits *limits, const struct blobs_face *blobs);
enum err multipart_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why);
enum err multipart_end(void *ctx, struct args *args, struct taken *out, struct fault *why);
void     multipart_abort(void *ctx);

#endif
