/* SPDX-License-Identifier: Apache-2.0 */
/* multipart.h - several files of a form as one input: their bytes one behind the other, and a list of names and sizes. The
 * functions are those of struct intake. */
#ifndef MILLRACE_COMMAND_MULTIPART_H
#define MILLRACE_COMMAND_MULTIPART_H

#include "kinds/kind.h"

void    *bundle_begin(const struct limits *limits, const struct blobs_face *blobs);
enum err bundle_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why);
enum err bundle_end(void *ctx, struct args *args, struct taken *out, struct fault *why);
void     bundle_abort(void *ctx);

#endif
