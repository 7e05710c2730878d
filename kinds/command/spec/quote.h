/* SPDX-License-Identifier: Apache-2.0 */
/* quote.h - puts a path into an argument so that it stays one path, whatever characters it has.
 *
 * Most arguments take a path as it is. But in `sh -c TEXT` or `python3 -c TEXT` an interpreter reads the argument, and
 * a blank or a quote in a file name would change the program. What must be written there depends only on the text
 * before the path: whether a quote is open, and whether that string is in turn the text of another interpreter. So each
 * language has a scanner for that text; the path is quoted for the innermost language first, and the outermost last.
 *
 *   quote.c         which arguments are program text, and in which language
 *   quote_shell.c   shell lines
 *   quote_code.c    string literals of Python, Perl and the like
 */
#ifndef MILLRACE_COMMAND_QUOTE_H
#define MILLRACE_COMMAND_QUOTE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

/* Appends an absolute path to arg, which is the beginning of the argument after these `count` words of a command.
 * False: it cannot be quoted there, and was appended as it is. */
bool quote_path(char *const *words, size_t count, struct buf *arg, const char *path);

#endif
