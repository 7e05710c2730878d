/* SPDX-License-Identifier: Apache-2.0 */
/* format.h - detects the file format of an operand from its first bytes. */
#ifndef MILLRACE_MATRIX_FORMAT_H
#define MILLRACE_MATRIX_FORMAT_H

#include <stddef.h>

#include "common/err.h"

enum format {
    FORMAT_UNDECIDED, /* more bytes are needed */
    FORMAT_NPY,
    FORMAT_ZIP,
    FORMAT_TEXT, /* a table, a JSON object, or anything unknown */
    FORMAT_OTHER /* known, but not supported */
};

#define FORMAT_MAX 20 /* bytes that suffice to detect any format */

enum format format_of(const char *start, size_t len);

/* Reports an unsupported format by name, with a command that converts it. ERR_BODY. */
enum err format_refuse(const char *start, size_t len, struct fault *why) MUST_CHECK;

#endif
