/* SPDX-License-Identifier: Apache-2.0 */
/* textfile.h - reads lists, keys and JSON that people write, however their editor saved them.
 *
 * The input may have a byte-order mark (BOM), be UTF-16, or have CRLF or CR line ends. The output is UTF-8 without a
 * BOM, with '\n' line ends. Read a file with textfile_read, then split it with text_next_line or text_next_word. */
#ifndef MILLRACE_TEXTFILE_H
#define MILLRACE_TEXTFILE_H

#include "common/buf.h"

/* Reads the file into the empty buffer out, and adds a NUL that len does not count. The caller frees out, also on
 * failure. ERR_CONFIG: the file is unreadable, exceeds max bytes, or contains a NUL. */
enum err textfile_read(const char *path, size_t max, struct buf *out, struct fault *why) MUST_CHECK;

/* The same for a descriptor, which stays open. name is used in error messages. */
enum err textfile_read_from(int fd, const char *name, size_t max, struct buf *out, struct fault *why) MUST_CHECK;

/* Appends the raw bytes of fd. Returns 0 or an errno: EFBIG beyond max bytes. */
int read_to_end(int fd, size_t max, struct buf *out);

/* Sets *key (owned) to the file's first non-blank line, trimmed, or to "". Stops reading there, so a pipe may stay
 * open. ERR_CONFIG: the file is unreadable. */
enum err textfile_read_key(const char *path, char **key, struct fault *why) MUST_CHECK;

/* Returns ERR_CONFIG, with the line number, if text is not UTF-8. */
enum err textfile_check(const struct buf *text, const char *name, struct fault *why) MUST_CHECK;

/* Normalises text in place as textfile_read does. */
void textfile_plain(struct buf *text);

/* For JSON lines that end with a lone CR: where whitespace with a CR separates '}' from '{', turns its last byte into
 * '\n'. Other CRs stay, because JSON allows them within a line. Checks each '{' from offset `from` on, so the byte
 * before `from` may change. */
void textfile_split_objects(struct buf *text, size_t from);

/* Returns the next non-blank line of *rest, trimmed in place, or NULL at the end. *number counts lines; start at 0. */
char *text_next_line(char **rest, int *number);

/* Returns the next word of *rest, or NULL. Any run of commas and whitespace separates words. */
char *text_next_word(char **rest);

#endif
