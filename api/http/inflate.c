/* SPDX-License-Identifier: Apache-2.0 */
/* inflate.c - see the header. */
#include "api/http/inflate.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <zlib.h>

#include "common/buf.h"

/* What inflateInit2 takes as windowBits: the largest window, and which head to expect. */
#define WITH_GZIP_HEAD (MAX_WBITS + 16)
#define WITH_ZLIB_HEAD MAX_WBITS
#define WITHOUT_HEAD (-MAX_WBITS)

struct unpacker {
    const char *coding;  /* "gzip" or "deflate" */
    struct buf  pending; /* what has come and is not read */
    size_t      taken;   /* of it */
    z_stream    z;
    bool        is_begun; /* z is initialized */
    bool        is_over;  /* the last member has ended */
};

/* ---- the header ------------------------------------------------------------------ */

static const struct {
    const char *name;
    const char *coding; /* NULL: nothing is to be undone */
} codings_known[] = {
    {"gzip", "gzip"}, {"x-gzip", "gzip"}, {"deflate", "deflate"}, {"identity", NULL},
    {"", NULL},       {"utf-8", NULL},    {"binary", NULL}}; /* no codings, and often sent as if they were */

#define KNOWN_COUNT (sizeof codings_known / sizeof *codings_known)

static size_t find_coding(const char *name, size_t len)
{
    size_t i = 0;

    while (i < KNOWN_COUNT &&
           (strlen(codings_known[i].name) != len || strncasecmp(codings_known[i].name, name, len) != 0))
        i++;
    return i;
}

enum err unpacker_new(const char *codings, struct unpacker **out, struct fault *why)
{
    const char *coding = NULL;

    for (const char *at = codings; *at;) {
        const char *name = at + strspn(at, " \t,");
        size_t      len = strcspn(name, " \t,"), found = find_coding(name, len);

        if (found == KNOWN_COUNT)
            return fault_set(why, ERR_MEDIA,
                             "the Content-Encoding is '%.60s'; a body comes as it is, or as " CODINGS_TAKEN, codings);
        if (coding && codings_known[found].coding)
            return fault_set(why, ERR_MEDIA, "the body is compressed more than once: '%.60s'; once is taken", codings);
        if (codings_known[found].coding)
            coding = codings_known[found].coding;
        at = name + len;
    }
    *out = coding ? xcalloc(1, sizeof **out) : NULL;
    if (coding)
        (*out)->coding = coding;
    return ERR_OK;
}

/* ---- the body ---------------------------------------------------------------------- */

void unpacker_feed(struct unpacker *u, const char *bytes, size_t len)
{
    if (u->taken == u->pending.len)
        u->taken = u->pending.len = 0;
    buf_append(&u->pending, bytes, len);
}

/* RFC 1950: how a stream with the head of zlib begins. Many who say deflate send none. */
static bool has_zlib_head(const unsigned char *start)
{
    return (start[0] & 15) == Z_DEFLATED && (start[0] << 8 | start[1]) % 31 == 0;
}

/* Begins when there is enough to tell the form. */
static enum err begin(struct unpacker *u, struct fault *why)
{
    const char *start = u->pending.data + u->taken;
    int         bits = WITH_GZIP_HEAD;

    if (u->pending.len - u->taken < 2)
        return ERR_OK;
    if (!strcmp(u->coding, "deflate"))
        bits = has_zlib_head((const unsigned char *)start) ? WITH_ZLIB_HEAD : WITHOUT_HEAD;
    if (inflateInit2(&u->z, bits) != Z_OK)
        return fault_set(why, ERR_MEMORY, "no memory to unpack the body");
    u->is_begun = true;
    return ERR_OK;
}

/* A gzip file may have several members, one behind the other. */
static enum err begin_member(struct unpacker *u, struct fault *why)
{
    if (strcmp(u->coding, "gzip") != 0)
        return fault_set(why, ERR_BODY, "the body goes on behind the end of its compressed data");
    inflateReset(&u->z);
    u->is_over = false;
    return ERR_OK;
}

/* One call of zlib: until it has no input, no room, or a member ends. */
static enum err step(struct unpacker *u, struct fault *why)
{
    size_t left = u->pending.len - u->taken;
    uInt   given = left > INT32_MAX ? INT32_MAX : (uInt)left;
    int    rc;

    u->z.next_in = (Bytef *)u->pending.data + u->taken;
    u->z.avail_in = given;
    rc = inflate(&u->z, Z_NO_FLUSH);
    u->taken += given - u->z.avail_in;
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
    bool     goes_on = !e && u->is_begun;

    u->z.next_out = (Bytef *)out;
    u->z.avail_out = (uInt)len;
    while (goes_on) {
        size_t taken = u->taken;
        uInt   room = u->z.avail_out;

        if (u->is_over && u->taken < u->pending.len)
            e = begin_member(u, why);
        if (!e && !u->is_over)
            e = step(u, why);
        goes_on = !e && u->z.avail_out && (u->taken != taken || u->z.avail_out != room);
    }
    *got = len - u->z.avail_out;
    return e;
}

enum err unpacker_end(const struct unpacker *u, struct fault *why)
{
    bool is_empty = !u->is_begun && !u->pending.len;

    if (is_empty || (u->is_over && u->taken == u->pending.len))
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
