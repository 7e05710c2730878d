/* SPDX-License-Identifier: Apache-2.0 */
/* encoding.c - detects UTF-16 and converts it to UTF-8, as a stream. */
#include "common/encoding.h"

#include <string.h>

#include "common/buf.h"
#include "common/text.h"

#define PIECE_BYTES 4096 /* of UTF-8 per callback */
#define UNIT_BYTES_MAX 6 /* output of one UTF-16 unit: U+FFFD and a character */
#define REPLACEMENT 0xfffd

/* Detects the encoding from the first bytes. Returns the length of the byte-order mark. */
static size_t detect(struct encoding *e)
{
    const unsigned char *b = e->held;
    size_t               len = e->held_len;
    bool                 has_little = len > 1 && b[0] == 0xff && b[1] == 0xfe;
    bool                 has_big = len > 1 && b[0] == 0xfe && b[1] == 0xff;

    e->is = ENCODING_BYTES;
    if (has_little || (len > 1 && b[0] && !b[1])) /* text has no NUL, and begins with ASCII */
        e->is = ENCODING_LITTLE;
    if (has_big || (len > 1 && !b[0] && b[1]))
        e->is = ENCODING_BIG;
    if (has_little || has_big)
        return 2;
    return encoding_mark_len((const char *)b, len);
}

/* Appends the character that this UTF-16 unit completes. An unpaired surrogate becomes U+FFFD. */
static char *put_unit(struct encoding *e, char *out, unsigned unit)
{
    unsigned high = e->high;
    bool     is_low = unit >= 0xdc00 && unit < 0xe000;

    e->high = unit >= 0xd800 && unit < 0xdc00 ? unit : 0;
    if (high && is_low)
        return out + text_put_character(0x10000 + ((high - 0xd800) << 10) + (unit - 0xdc00), out);
    if (high)
        out += text_put_character(REPLACEMENT, out);
    return e->high ? out : out + text_put_character(is_low ? REPLACEMENT : unit, out);
}

static enum err convert(struct encoding *e, const char *bytes, size_t len, encoding_fn *to, void *ctx,
                        struct fault *why)
{
    char     text[PIECE_BYTES], *out = text;
    enum err err = ERR_OK;

    for (size_t i = 0; i < len && !err; i++) {
        e->held[e->held_len++] = (unsigned char)bytes[i];
        if (e->held_len < 2)
            continue;
        e->held_len = 0;
        out = put_unit(e, out,
                       e->is == ENCODING_BIG ? (unsigned)e->held[0] << 8 | e->held[1]
                                             : (unsigned)e->held[1] << 8 | e->held[0]);
        if (out > text + PIECE_BYTES - UNIT_BYTES_MAX) {
            err = to(ctx, text, (size_t)(out - text), why);
            out = text;
        }
    }
    return err || out == text ? err : to(ctx, text, (size_t)(out - text), why);
}

static enum err emit(struct encoding *e, const char *bytes, size_t len, encoding_fn *to, void *ctx, struct fault *why)
{
    if (!len)
        return ERR_OK;
    return e->is == ENCODING_BYTES ? to(ctx, bytes, len, why) : convert(e, bytes, len, to, ctx, why);
}

/* Detects the encoding and emits the buffered first bytes. */
static enum err begin(struct encoding *e, encoding_fn *to, void *ctx, struct fault *why)
{
    size_t mark = detect(e), len = e->held_len - mark;
    char   start[ENCODING_START];

    memcpy(start, e->held + mark, len);
    e->held_len = 0;
    return emit(e, start, len, to, ctx, why);
}

enum err encoding_feed(struct encoding *e, const char *bytes, size_t len, encoding_fn *to, void *ctx, struct fault *why)
{
    enum err err = ERR_OK;

    while (e->is == ENCODING_UNKNOWN && len && !err) {
        e->held[e->held_len++] = (unsigned char)*bytes++;
        len--;
        if (e->held_len == ENCODING_START)
            err = begin(e, to, ctx, why);
    }
    return err || e->is == ENCODING_UNKNOWN ? err : emit(e, bytes, len, to, ctx, why);
}

enum err encoding_end(struct encoding *e, encoding_fn *to, void *ctx, struct fault *why)
{
    enum err err = e->is == ENCODING_UNKNOWN ? begin(e, to, ctx, why) : ERR_OK;
    char     text[4];

    return err || !e->high ? err : to(ctx, text, text_put_character(REPLACEMENT, text), why);
}

enum err encoding_append(void *ctx, const char *text, size_t len, struct fault *why)
{
    (void)why;
    buf_append(ctx, text, len);
    return ERR_OK;
}

size_t encoding_mark_len(const char *text, size_t len)
{
    size_t mark = strlen(ENCODING_MARK);

    return len >= mark && memcmp(text, ENCODING_MARK, mark) == 0 ? mark : 0;
}
