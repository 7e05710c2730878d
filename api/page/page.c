/* SPDX-License-Identifier: Apache-2.0 */
/* page.c - GET / and GET /page/FILE: serves the embedded web page.
 *
 * The files hold no secret and need no key; the API calls that they make do. The policy allows no other scripts or
 * resources, and trusted types keep a job's name or output from becoming markup. */
#include "api/page/page.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/http/http.h"
#include "common/inflate.h"
#include "api/http/range.h"

#define POLICY                                                                                                         \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "              \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; "                \
    "trusted-types 'none'"

static const struct {
    const char *suffix, *type;
} types[] = {{".html", "text/html; charset=utf-8"},
             {".css", "text/css; charset=utf-8"},
             {".js", "text/javascript; charset=utf-8"}};

static const char *type_of(const char *name)
{
    const char *suffix = strrchr(name, '.');

    for (size_t i = 0; suffix && i < sizeof types / sizeof *types; i++)
        if (!strcmp(suffix, types[i].suffix))
            return types[i].type;
    return "application/octet-stream";
}

static const struct page_file *find(const char *name)
{
    const struct page_file *f = page_files;

    while (f->name && strcmp(f->name, name) != 0)
        f++;
    return f->name ? f : NULL;
}

static void unpack(const struct page_file *f, struct buf *out)
{
    struct unpacker *unpacker = NULL;
    struct fault     why;
    size_t           got = 0;

    if (unpacker_new("gzip", &unpacker, &why))
        abort(); /* gzip is always supported */
    unpacker_feed(unpacker, (const char *)f->packed, f->packed_len);
    if (!unpacker_read(unpacker, buf_reserve(out, f->len + 1), f->len, &got, &why))
        out->len = got;
    unpacker_free(unpacker);
}

static void add_file_headers(struct request *r)
{
    request_add_header(r, "Content-Security-Policy", POLICY);
    request_add_header(r, "X-Content-Type-Options", "nosniff");
    request_add_header(r, "Referrer-Policy", "no-referrer");
    request_add_header(r, "Cache-Control", "no-cache"); /* revalidate: a new gateway has new files */
    request_add_header(r, "Vary", "Accept, Accept-Encoding");
}

static void answer_file(struct request *r, const struct page_file *f)
{
    const char *codings = request_header(r, "Accept-Encoding");
    bool        accepts_gzip = codings && strstr(codings, "gzip") && !strstr(codings, "gzip;q=0");
    char        etag[64];
    struct buf  body = {0};

    snprintf(etag, sizeof etag, "\"%s%s\"", f->tag, accepts_gzip ? "-gzip" : "");
    add_file_headers(r);
    if (!request_conditions(r, etag, (int64_t)(accepts_gzip ? f->packed_len : f->len)))
        return;
    if (accepts_gzip) {
        request_add_header(r, "Content-Encoding", "gzip");
        buf_append(&body, f->packed, f->packed_len);
    } else {
        unpack(f, &body);
    }
    request_answer(r, 200, type_of(f->name), &body);
}

/* The relative paths in index.html fail if a proxy serves it as /PREFIX without a trailing slash. So a known prefix is
 * written into them. */
static void answer_index(struct request *r)
{
    const struct page_file *f = find("index.html");
    struct buf              plain = {0}, body = {0};
    char                   *text, *rest;

    if (!*request_prefix(r)) {
        answer_file(r, f);
        return;
    }
    unpack(f, &plain);
    rest = text = buf_detach(&plain);
    for (char *quote; (quote = strstr(rest, "\"page/")); rest = quote + 1)
        buf_printf(&body, "%.*s\"%s/", (int)(quote - rest), rest, request_prefix(r));
    buf_text(&body, rest);
    free(text);
    add_file_headers(r);
    request_answer(r, 200, type_of(f->name), &body);
}

/* Only browsers name text/html in Accept. Other clients get 404. */
static void page_end(struct request *r)
{
    const char *accept = request_header(r, "Accept");

    if (accept && strcasestr(accept, "text/html")) {
        answer_index(r);
        return;
    }
    request_add_header(r, "Vary", "Accept");
    request_fail(r, ERR_NOT_FOUND, "no such path");
}

static void page_file_end(struct request *r)
{
    const struct page_file *f = find(request_segment(r));

    if (f)
        answer_file(r, f);
    else
        request_fail(r, ERR_NOT_FOUND, "the page has no such file");
}

const struct handler page_handler = {NULL, NULL, page_end, NULL};
const struct handler page_file_handler = {NULL, NULL, page_file_end, NULL};
