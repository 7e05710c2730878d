/* SPDX-License-Identifier: Apache-2.0 */
/* output_text.c - see the header. */
#include "api/results/output_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base64.h"
#include "common/text.h"

#define HEAD_BYTES 96 /* of a piece's first line, at most */

bool said_next(const char **text, const char *end, struct said_piece *out)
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
    *out = (struct said_piece){attempt, fence, at, head_end + 1, (size_t)len};
    *text = head_end + 1 + len;
    return true;
}

void said_put_note(struct said_place *place, struct buf *out, const char *fmt, ...)
{
    va_list args;

    buf_text(out, place->is_mid ? "\n--- " : "--- ");
    va_start(args, fmt);
    buf_vprintf(out, fmt, args);
    va_end(args);
    buf_text(out, " ---\n");
    place->is_mid = false;
}

static void go_behind(struct said_place *place, const struct said_piece *piece)
{
    place->next = piece->at + (int64_t)piece->len;
    place->fence = piece->fence;
}

void said_put_text(struct said_place *place, const struct said_piece *piece, struct buf *out)
{
    if (piece->at > place->next)
        said_put_note(place, out, "%lld bytes are missing", (long long)(piece->at - place->next));
    if (piece->fence != place->fence && (place->fence || piece->attempt > 1))
        said_put_note(place, out, "attempt %lld", (long long)piece->attempt);
    buf_append(out, piece->bytes, piece->len);
    go_behind(place, piece);
    if (piece->len)
        place->is_mid = piece->bytes[piece->len - 1] != '\n';
}

void said_put_json(struct said_place *place, const struct said_piece *piece, bool is_base64, struct buf *out)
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
    go_behind(place, piece);
}

void said_hold_back(struct said_piece *piece) { piece->len -= text_unfinished(piece->bytes, piece->len); }

bool said_read_kept(const char *text, struct said_kept *out)
{
    long long offset, len, end;

    if (sscanf(text, "%63s %lld %lld %lld", out->blob, &offset, &len, &end) != 4 || offset < 0 || len < 0)
        return false;
    out->offset = offset;
    out->len = len;
    out->end = end;
    return true;
}
