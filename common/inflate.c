/* SPDX-License-Identifier: Apache-2.0 */
/* inflate.c - parses Content-Encoding, and drives zlib's inflate. */
#include "common/inflate.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <zlib.h>

#include "common/buf.h"

/* windowBits of inflateInit2: the largest window, and the header to expect. */
#define GZIP_HEADER (MAX_WBITS + 16)
#define ZLIB_HEADER MAX_WBITS
#define NO_HEADER (-MAX_WBITS)

struct unpacker {
    const char *coding;   /* "gzip" or "deflate" */
    struct buf  pending;  /* compressed input */
    size_t      consumed; /* bytes of pending */
    z_stream    z;
    bool        is_begun; /* z is initialized */
    bool        is_over;  /* the last member has ended */
};

static bool is_token(const char *at, size_t len, const char *name)
{
    return strlen(name) == len && !strncasecmp(at, name, len);
}

enum err unpacker_new(const char *codings, struct unpacker **out, struct fault *why)
{
    const char *coding = NULL;

    for (const char *at = codings; *at;) {
        const char *name = at + strspn(at, " \t,");
        size_t      len = strcspn(name, " \t,");
        bool        is_gzip = is_token(name, len, "gzip") || is_token(name, len, "x-gzip");

        at = name + len;
        if (!len || is_token(name, len, "identity") || is_token(name, len, "utf-8") || is_token(name, len, "binary"))
            continue; /* the last two are not codings, but clients often send them */
        if (!is_gzip && !is_token(name, len, "deflate"))
            return fault_set(why, ERR_MEDIA, "the Content-Encoding is '%.60s'; send none, or one of " CODINGS_ACCEPTED,
                             codings);
        if (coding)
            return fault_set(why, ERR_MEDIA, "the body is compressed more than once: '%.60s'; use one coding", codings);
        coding = is_gzip ? "gzip" : "deflate";
    }
    *out = coding ? xcalloc(1, sizeof **out) : NULL;
    if (coding)
        (*out)->coding = coding;
    return ERR_OK;
}

void unpacker_feed(struct unpacker *u, const char *bytes, size_t len)
{
    if (u->consumed == u->pending.len)
        u->consumed = u->pending.len = 0;
    buf_append(&u->pending, bytes, len);
}

/* RFC 1950. Many clients send "deflate" without this header. */
static bool has_zlib_header(const unsigned char *start)
{
    return (start[0] & 15) == Z_DEFLATED && (start[0] << 8 | start[1]) % 31 == 0;
}

/* Initialises zlib once two bytes have arrived, which identify the format. */
static enum err begin(struct unpacker *u, struct fault *why)
{
    const char *start = u->pending.data + u->consumed;
    int         bits = GZIP_HEADER;

    if (u->pending.len - u->consumed < 2)
        return ERR_OK;
    if (!strcmp(u->coding, "deflate"))
        bits = has_zlib_header((const unsigned char *)start) ? ZLIB_HEADER : NO_HEADER;
    if (inflateInit2(&u->z, bits) != Z_OK)
        return fault_set(why, ERR_MEMORY, "no memory to unpack the body");
    u->is_begun = true;
    return ERR_OK;
}

/* A gzip file may have several members in a row. */
static enum err begin_member(struct unpacker *u, struct fault *why)
{
    if (strcmp(u->coding, "gzip") != 0)
        return fault_set(why, ERR_BODY, "the body continues after the end of its compressed data");
    inflateReset(&u->z);
    u->is_over = false;
    return ERR_OK;
}

/* Inflates until the input is used up, the output is full, or a member ends. */
static enum err step(struct unpacker *u, struct fault *why)
{
    size_t left = u->pending.len - u->consumed;
    uInt   given = left > INT32_MAX ? INT32_MAX : (uInt)left;
    int    rc;

    u->z.next_in = (Bytef *)u->pending.data + u->consumed;
    u->z.avail_in = given;
    rc = inflate(&u->z, Z_NO_FLUSH);
    u->consumed += given - u->z.avail_in;
    u->is_over = rc == Z_STREAM_END;
    if (rc == Z_OK || rc == Z_STREAM_END || rc == Z_BUF_ERROR)
        return ERR_OK;
    if (rc == Z_MEM_ERROR)
        return fault_set(why, ERR_MEMORY, "no memory to unpack the body");
    return fault_set(why, ERR_BODY, "the body is not the %s that its Content-Encoding announces: %.80s", u->coding,
                     u->z.msg ? u->z.msg : "it is malformed");
}

enum err unpacker_read(struct unpacker *u, char *out, size_t len, size_t *got, struct fault *why)
{
    enum err e = u->is_begun ? ERR_OK : begin(u, why);
    bool     has_progress = !e && u->is_begun;

    u->z.next_out = (Bytef *)out;
    u->z.avail_out = (uInt)len;
    while (has_progress) {
        size_t consumed = u->consumed;
        uInt   space = u->z.avail_out;

        if (u->is_over && u->consumed < u->pending.len)
            e = begin_member(u, why);
        if (!e && !u->is_over)
            e = step(u, why);
        has_progress = !e && u->z.avail_out && (u->consumed != consumed || u->z.avail_out != space);
    }
    *got = len - u->z.avail_out;
    return e;
}

enum err unpacker_end(const struct unpacker *u, struct fault *why)
{
    bool is_empty = !u->is_begun && !u->pending.len;

    if (is_empty || (u->is_over && u->consumed == u->pending.len))
        return ERR_OK;
    return fault_set(why, ERR_BODY, "the body is cut short: its %s data has no end", u->coding);
}

void unpacker_free(struct unpacker *u)
{
    if (!u)
        return;
    if (u->is_begun)
        inflateEnd(&u->z);
    buf_free(&u->pending);
    free(u);
}
