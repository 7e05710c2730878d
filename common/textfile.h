/* SPDX-License-Identifier: Apache-2.0 */
/* textfile.h - lists, keys and JSON that people write, read the same however they were saved.
 *
 * Editors and spreadsheets save the same text in many ways: with a byte-order mark, as UTF-16, with the line ends of
 * Windows or of an old Mac, with blanks at the ends of lines and empty lines between them. What comes out is UTF-8
 * without a mark, with '\n' as the line end:
 *
 *   textfile_read(path, max, &text, &why)      all of a file
 *   text_next_line(&rest, &number)             .. line by line, or
 *   text_next_word(&rest)                      .. word by word
 */
#ifndef MILLRACE_TEXTFILE_H
#define MILLRACE_TEXTFILE_H

#include "common/buf.h"

/* Reads the file into out, which is empty, with a NUL behind it that is not counted; the caller frees it in any case.
 * ERR_CONFIG, with the path: it cannot be read, has more than max bytes, or has a NUL. */
enum err textfile_read(const char *path, size_t max, struct buf *out, struct fault *why) MUST_CHECK;

/* The same of a descriptor, which stays open; name: for the sentence. */
enum err textfile_read_from(int fd, const char *name, size_t max, struct buf *out, struct fault *why) MUST_CHECK;

/* Appends the bytes that fd gives, as they are. Returns 0, or an errno: EFBIG beyond max. */
int read_to_end(int fd, size_t max, struct buf *out);

/* Reads the key in a file: its first line that is not empty, without blanks around it. Reads no further, so that a pipe
 * may stay open. *key: owned; "" where all lines are. ERR_CONFIG: the file cannot be read. */
enum err textfile_read_key(const char *path, char **key, struct fault *why) MUST_CHECK;

/* For JSON: ERR_CONFIG with the line where text is not UTF-8. */
enum err textfile_check(const struct buf *text, const char *name, struct fault *why) MUST_CHECK;

/* Makes UTF-8 without a mark of text, which has a NUL behind it then. */
void textfile_plain(struct buf *text);

/* For JSON lines that end with CR alone: makes a '\n' of the blank before each '{' that follows a '}' and a CR. Any
 * other CR stays, because JSON allows it within a line. Only a '{' at `from` or behind it is looked at, so the byte
 * before `from` may change. */
void textfile_split_objects(struct buf *text, size_t from);

/* The next line that is not empty, without blanks around it; NULL behind the last. Both are made of *rest, which is
 * changed. *number: 0 to begin with, then that of the line. */
char *text_next_line(char **rest, int *number);

/* The next word of a list: commas, blanks and line ends stand between words, any number of them. */
char *text_next_word(char **rest);

#endif
