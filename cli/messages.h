/* SPDX-License-Identifier: Apache-2.0 */
/* messages.h - how the client reports an error: a line on stderr and an exit status. */
#ifndef MILLRACE_CLI_MESSAGES_H
#define MILLRACE_CLI_MESSAGES_H

#include "common/err.h"

/* The result of a verb, which becomes the exit status. */
enum outcome {
#define EXIT(name, status, sentence) EXIT_##name = (status),
#include "cli/exits.def"
#undef EXIT
};

/* Writes "millrace: ..." and a newline to stderr. Control characters become '?'. Returns status. */
enum outcome give_up(enum outcome status, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Writes the same line, for callers that continue. */
#define complain(...) ((void)give_up(EXIT_OK, __VA_ARGS__))

#endif
