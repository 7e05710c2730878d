/* SPDX-License-Identifier: Apache-2.0 */
/* form.h - multipart/form-data (RFC 7578), read while it arrives.
 *
 * Of a part no more is held than its headers and the bytes that may turn out
 * to be the boundary. Each part is told of, an empty one too. Browsers, curl -F
 * and HTTP libraries send a file this way: a call that takes one takes it out.
 */
#ifndef MILLRACE_FORM_H
#define MILLRACE_FORM_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

struct form;

/* The pieces of the parts in order. The first of each part is_first and has no bytes. filename NULL: a plain field.
 * An error ends the reading, and is what form_feed returns. */
typedef enum err form_part_fn(void *ctx, const char *name, const char *filename, const char *bytes, size_t len,
                              bool is_first, struct fault *why);

/* content_type: of the body, with the boundary among its parameters. */
enum err form_new(const char *content_type, form_part_fn *part, void *ctx, struct form **out,
                  struct fault *why) MUST_CHECK;
enum err form_feed(struct form *f, const char *bytes, size_t len, struct fault *why) MUST_CHECK;
void     form_free(struct form *f); /* accepts NULL */

/* For calls that take one file: append gets its pieces. If content_type is not that of a form, the body is the file. */
typedef enum err form_file_fn(void *ctx, const char *bytes, size_t len, struct fault *why);
enum err         form_new_file(const char *content_type, form_file_fn *append, void *ctx, struct form **out,
                               struct fault *why) MUST_CHECK;

/* Call it after the body. ERR_BODY: the form is cut short, or lacks its one file. An empty file counts. */
enum err form_end(const struct form *f, struct fault *why) MUST_CHECK;

/* Whether a Content-Type, which may be NULL, is this one, whatever its parameters are. */
bool media_is(const char *header, const char *type);

/* .. is that of a form. */
bool form_is_announced(const char *content_type);

#endif
