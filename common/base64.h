/* SPDX-License-Identifier: Apache-2.0 */
/* base64.h - bytes as text, RFC 4648 section 4. */
#ifndef MILLRACE_BASE64_H
#define MILLRACE_BASE64_H

#include <stdbool.h>

#include "common/buf.h"

/* Appends the encoding of bytes. */
void base64_put(struct buf *out, const void *bytes, size_t len);

/* Appends the decoded bytes of a C string. Returns false if it is not base64. */
bool base64_read(const char *text, struct buf *out);

#endif
