/* SPDX-License-Identifier: Apache-2.0 */
/* man.h - prints manual pages in roff format to stdout.
 *
 * Each program generates its page from its own tables (`millrace man`, the daemons with --man); the build installs
 * it. */
#ifndef MILLRACE_MAN_H
#define MILLRACE_MAN_H

/* Prints the title line and the NAME section. purpose has no final full stop. */
void man_begin(const char *program, int section, const char *purpose);

/* Prints plain text, escaping what roff would treat as a command or a hyphen. */
void man_text(const char *text);

/* Starts a paragraph with a hanging bold term, followed by value (may be NULL) in italics. Continue with man_text. */
void man_term(const char *term, const char *value);

#endif
