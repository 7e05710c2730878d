/* SPDX-License-Identifier: Apache-2.0 */
/* quote.h - inserts a path or value into an argument so that it stays one word, whatever characters it contains.
 *
 * Most arguments need no quoting. But in `sh -c TEXT` or `python3 -c TEXT` an interpreter parses the argument, and a
 * space or quote in a file name would change the program. The right quoting depends only on the text before the path:
 * whether a quote is open, and whether that string is in turn program text for another interpreter. So each language
 * has a scanner for that text, and the path is quoted for the innermost language first.
 *
 *   quote.c         which arguments are program text, and in which language
 *   quote_shell.c   shell lines
 *   quote_code.c    string literals of Python, Perl and similar languages */
#ifndef MILLRACE_QUOTE_H
#define MILLRACE_QUOTE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

/* Appends an absolute path to arg, the start of the argument that follows the first `count` words of a command. Returns
 * false if the path cannot be quoted there; it is then appended unchanged. */
bool quote_path(char *const *words, size_t count, struct buf *arg, const char *path);

/* The same for any text, which may be empty. rest: what follows it in the argument. A value that is the whole argument
 * is not quoted. Outside a string literal of Python and the like, only a number or a plain word can be inserted. */
bool quote_value(char *const *words, size_t count, struct buf *arg, const char *value, const char *rest);

/* True if that word of a command is the TEXT of `sh -c TEXT`. */
bool quote_is_shell_line(const char *const *words, size_t at);

/* Appends the words as a line that a POSIX shell splits into them again. */
void quote_words(struct buf *out, const char *const *words, size_t count);

#endif
