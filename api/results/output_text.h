/* SPDX-License-Identifier: Apache-2.0 */
/* output_text.h - converts a job's stored output (lua/job/output_read.lua) to text or JSON for clients. No I/O. */
#ifndef MILLRACE_OUTPUT_TEXT_H
#define MILLRACE_OUTPUT_TEXT_H

#include <stdbool.h>

#include "common/buf.h"

/* Consecutive bytes that one attempt printed. */
struct output_piece {
    int64_t     attempt, fence; /* an attempt that is requeued and runs again has a new fence */
    int64_t     at;             /* position of the first byte in the job's output */
    const char *bytes;          /* borrowed */
    size_t      len;
};

/* A client's position in the output. Zeroed: at the start. */
struct output_cursor {
    int64_t next;        /* position of the first unread byte */
    int64_t fence;       /* of the last piece; 0: none */
    bool    is_mid_line; /* the last byte was not a newline */
};

/* Where the output of an ended job is archived. */
struct output_location {
    char    blob[64];
    int64_t offset, len, end; /* offset, len: in the blob; end: position after the last piece */
};

/* Parses the next piece of *text and advances *text. Returns false at `end` or on malformed input. */
bool output_next_piece(const char **text, const char *end, struct output_piece *out);

/* Appends the piece, after a note on missing bytes or on a new attempt where one applies. Advances the cursor. */
void output_put_text(struct output_cursor *cursor, const struct output_piece *piece, struct buf *out);

/* Appends a note: a line of the form "--- TEXT ---". */
void output_put_note(struct output_cursor *cursor, struct buf *out, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Appends the piece as a JSON object. Advances the cursor. */
void output_put_json(struct output_cursor *cursor, const struct output_piece *piece, bool is_base64, struct buf *out);

/* Parses the record's field `said`. Returns false if the output is not archived. */
bool output_parse_location(const char *text, struct output_location *out);

#endif
