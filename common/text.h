/* SPDX-License-Identifier: Apache-2.0 */
/* text.h - characters that others made, before they are shown or passed on. */
#ifndef MILLRACE_TEXT_H
#define MILLRACE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "common/err.h"

/* Bytes (1 to 4) of the UTF-8 character that text begins with, of len bytes, one at least; 0: it is malformed,
 * overlong, a surrogate, beyond U+10FFFF or cut short. A NUL ends a character, so TEXT_ENDED will do as len of what
 * ends with one. */
size_t text_character(const char *text, size_t len);
#define TEXT_ENDED 4

/* How many bytes at the end of text are the beginning of a character that is cut short. */
size_t text_unfinished(const char *text, size_t len);

/* Writes a character as UTF-8; returns how many bytes it took. */
size_t text_put_character(uint32_t c, char out[4]);

bool text_is_control(char c);

/* Checks the value of a parameter: UTF-8 of at most `most` bytes, without control characters but the allowed ones.
 * ERR_TEXT_LENGTH, ERR_PARAM. */
enum err text_check(const char *name, const char *text, size_t most, const char *allowed, struct fault *why) MUST_CHECK;

/* Makes what is to stay on one line, and is for a terminal too, fit for it: control characters become '?', also the two
 * bytes of those beyond ASCII, which some terminals obey, and of those that end a line or reverse its direction. */
void text_tame(char *text, size_t len);

/* Like text_tame, but keeps tabs and the ends of lines, LF and CRLF. */
void text_tame_lines(char *text, size_t len);

/* Returns an owned copy with "#" in place of each number. find.lua has the same rule. */
char *text_without_numbers(const char *text);

/* Writes JSON for a terminal too: the same document, with escapes for the characters that text_tame replaces. */
void text_write_json(FILE *to, const char *json, size_t len);

#endif
