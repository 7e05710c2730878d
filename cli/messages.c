/* SPDX-License-Identifier: Apache-2.0 */
/* messages.c - writes error messages to stderr. */
#include "cli/messages.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/buf.h"
#include "common/text.h"

enum outcome give_up(enum outcome status, const char *fmt, ...)
{
    struct buf line = {0};
    va_list    args;

    va_start(args, fmt);
    buf_vprintf(&line, fmt, args);
    va_end(args);
    text_tame(line.data, line.len);
    fprintf(stderr, "millrace: %.*s\n", (int)line.len, line.data);
    buf_free(&line);
    return status;
}

void notice_retry(void *ctx, const char *reason)
{
    (void)ctx;
    complain("%s; trying again", reason);
}
