/* SPDX-License-Identifier: Apache-2.0 */
/* output_text.h - the output of a job as the store has it (hear.lua), made into what clients read. No loop, no servers.
 */
#ifndef MILLRACE_OUTPUT_TEXT_H
#define MILLRACE_OUTPUT_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"

/* Bytes that one attempt printed without a gap. */
struct said_piece {
    int64_t     attempt, fence; /* an attempt that was handed back and runs again has another fence */
    int64_t     at;             /* position of the first byte in the job's output */
    const char *bytes;          /* borrowed */
    size_t      len;
};

/* Takes the next piece from *text, up to end. False: there is none, or what is there is no piece. */
bool said_next(const char **text, const char *end, struct said_piece *out);

/* Where a reader is. Zeroed: at the beginning. */
struct said_place {
    int64_t next;   /* position behind what he has read */
    int64_t fence;  /* of the last piece; 0: none */
    bool    is_mid; /* in the middle of a line */
};

/* Appends the piece, and in front of it lines that say which attempt begins and how much is missing. */
void said_put_text(struct said_place *place, const struct said_piece *piece, struct buf *out);

/* Appends such a line. */
void said_put_note(struct said_place *place, struct buf *out, const char *fmt, ...) PRINTF_LIKE(3, 4);

/* Appends the piece as JSON. */
void said_put_json(struct said_place *place, const struct said_piece *piece, bool is_base64, struct buf *out);

/* Leaves out what is at the piece's end the beginning of a character. */
void said_hold_back(struct said_piece *piece);

/* Where the output of a job lies that has ended. */
struct said_kept {
    char    blob[64];
    int64_t offset, len, end; /* end: position behind the last piece */
};

/* The record's `said`. False: there is none. */
bool said_read_kept(const char *text, struct said_kept *out);

#endif
