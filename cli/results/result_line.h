/* SPDX-License-Identifier: Apache-2.0 */
/* result_line.h - parses a line of a group's results. Its member `base64` bypasses jansson, which is slow on it. */
#ifndef MILLRACE_CLI_RESULT_LINE_H
#define MILLRACE_CLI_RESULT_LINE_H

#include <jansson.h>

/* Returns the line (owned), or NULL if it is not JSON. */
json_t *result_line_parse(const char *text, size_t len);

#endif
