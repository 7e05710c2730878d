/* SPDX-License-Identifier: Apache-2.0 */
/* messages.c - writes error messages to stderr. */
#include "cli/messages.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/buf.h"
#include "common/job/object.h"
#include "common/text.h"

/* True for "s3://...: No such file or directory". Many places open a file, and all report it in this form. */
static bool is_about_opening_object(const char *message)
{
    return object_has_scheme(message) && strstr(message, strerror(ENOENT));
}

enum outcome give_up(enum outcome status, const char *fmt, ...)
{
    struct buf line = {0};
    va_list    args;

    va_start(args, fmt);
    buf_vprintf(&line, fmt, args);
    va_end(args);
    if (is_about_opening_object(line.data))
        buf_text(&line, "; only local files work here, so copy the object with an S3 client first");
    text_tame(line.data, line.len);
    fprintf(stderr, "millrace: %.*s\n", (int)line.len, line.data);
    buf_free(&line);
    return status;
}
