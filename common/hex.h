/* SPDX-License-Identifier: Apache-2.0 */
/* hex.h - bytes as lower-case hexadecimal digits. */
#ifndef MILLRACE_HEX_H
#define MILLRACE_HEX_H

#include "common/buf.h"

/* Writes 2 * len digits and a NUL. */
void hex_write(char *out, const void *bytes, size_t len);

/* Appends the digits. A NUL follows them, not counted in out->len. */
void hex_put(struct buf *out, const void *bytes, size_t len);

/* Reads len bytes from 2 * len digits, which the caller has checked. */
void hex_read(void *out, const char *hex, size_t len);

/* The value of a digit of either case, or -1. */
int hex_value(char c);

#endif
