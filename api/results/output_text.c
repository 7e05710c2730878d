/* SPDX-License-Identifier: Apache-2.0 */
/* output_text.c - parses and formats pieces of output. A stored piece is "ATTEMPT FENCE POSITION LENGTH\n" and
 * bytes. */
#include "api/results/output_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base64.h"

#define HEAD_BYTES 96 /* limit of a piece's first line */

bool output_next_piece(const char **text, const char *end, struct output_piece *out)
{
    const char *head_end = memchr(*text, '\n', (size_t)(end - *text));
    char        head[HEAD_BYTES];
    long long   attempt, fence, at, len;

    if (!head_end || head_end - *text >= HEAD_BYTES)
        return false;
    memcpy(head, *text, (size_t)(head_end - *text));
    head[head_end - *text] = '\0';
    if (sscanf(head, "%lld %lld %lld %lld", &attempt, &fence, &at, &len) != 4 || at < 0 || len < 0 ||
        len > end - head_end - 1)
        return false;
    *out = (struct output_piece){attempt, fence, at, head_end + 1, (size_t)len};
    *text = head_end + 1 + len;
    return true;
}

void output_put_note(struct output_cursor *cursor, struct buf *out, const char *fmt, ...)
{
    va_list args;

    buf_text(out, cursor->is_mid_line ? "\n--- " : "--- ");
    va_start(args, fmt);
    buf_vprintf(out, fmt, args);
    va_end(args);
    buf_text(out, " ---\n");
    cursor->is_mid_line = false;
}

static void advance(struct output_cursor *cursor, const struct output_piece *piece)
{
    cursor->next = piece->at + (int64_t)piece->len;
    cursor->fence = piece->fence;
}

void output_put_text(struct output_cursor *cursor, const struct output_piece *piece, struct buf *out)
{
    if (piece->at > cursor->next)
        output_put_note(cursor, out, "%lld bytes are missing", (long long)(piece->at - cursor->next));
    if (piece->fence != cursor->fence && (cursor->fence || piece->attempt > 1))
        output_put_note(cursor, out, "attempt %lld", (long long)piece->attempt);
    buf_append(out, piece->bytes, piece->len);
    advance(cursor, piece);
    if (piece->len)
        cursor->is_mid_line = piece->bytes[piece->len - 1] != '\n';
}

void output_put_json(struct output_cursor *cursor, const struct output_piece *piece, bool is_base64, struct buf *out)
{
    buf_printf(out, "{\"attempt\":%lld,\"at\":%lld,", (long long)piece->attempt, (long long)piece->at);
    if (is_base64) {
        buf_text(out, "\"base64\":\"");
        base64_put(out, piece->bytes, piece->len);
        buf_text(out, "\"}");
    } else {
        buf_text(out, "\"text\":");
        buf_json_bytes(out, piece->bytes, piece->len);
        buf_text(out, "}");
    }
    advance(cursor, piece);
}

bool output_parse_location(const char *text, struct output_location *out)
{
    long long offset, len, end;

    if (sscanf(text, "%63s %lld %lld %lld", out->blob, &offset, &len, &end) != 4 || offset < 0 || len < 0)
        return false;
    out->offset = offset;
    out->len = len;
    out->end = end;
    return true;
}
