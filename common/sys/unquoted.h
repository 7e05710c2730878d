/* SPDX-License-Identifier: Apache-2.0 */
/* unquoted.h - refuses a value that a program may run as code although quote.h has done what it can.
 *
 * quote.h quotes for the interpreters that it knows. But ssh, flock -c, sed and others also run text, in ways that
 * depend on the host or the user's login shell. A script that is a file is not read. */
#ifndef MILLRACE_UNQUOTED_H
#define MILLRACE_UNQUOTED_H

#include <stddef.h>

#include "common/err.h"

#define CODE_SUFFIX ":code" /* ends a placeholder whose value is neither quoted nor checked */

/* A placeholder in a command. All is borrowed. */
struct unquoted_site {
    char *const *words;         /* NULL after the last */
    size_t       at;            /* the word with the placeholder */
    const char  *before, *rest; /* that word's own text on both sides, without the characters of other values */
    const char  *name;          /* between the braces; NULL for {in} */
    bool         is_path;       /* the value is known to be a part of a path */
    bool         is_local;      /* the value may name a file or program on this machine */
    size_t      *work;          /* starts at 0 for each command, and limits the time for all its placeholders */
};

/* ERR_PARAM, or ERR_BODY for {in}. The detail names the value, the program and the remedy. */
enum err unquoted_check(const struct unquoted_site *site, const char *value, struct fault *why) MUST_CHECK;

/* Checks each {in} of a sent command for an input of this name. ERR_BODY. */
enum err unquoted_check_input(char *const *words, const char *name, struct fault *why) MUST_CHECK;

#endif
