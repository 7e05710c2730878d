/* SPDX-License-Identifier: Apache-2.0 */
/* remote.c - a gateway's /blobs, for hosts that share no directory with it.
 *
 * Blocking transfers, on the connection that the calling thread has kept.
 * None hangs for ever: connecting has a limit, a transfer that
 * stands still is given up, and a closing store ends it. Repeating is the
 * caller's affair, who is told whether it may help. What is received counts
 * only once its checksum is the one that the gateway keeps as its ETag. */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/blob/blob_impl.h"
#include "common/net/curl.h"
#include "common/net/exchange.h"
#include "common/str.h"
#include "common/sys/io.h"

#define CONNECT_MAX_MS 10000L
#define TRY_MAX_MS 3000L
#define STILL_MAX_S 120L /* a gateway that syncs a large blob says nothing */
#define CHUNK_BYTES (512L * 1024)
#define ANSWER_BYTES_MAX (64u * 1024 * 1024) /* of a list; 100 bytes a name */
#define OWN_CONNECTION_BYTES (INT64_C(16) << 20)
#define HEAD_BYTES_MAX (1024 * 1024)

struct remote {
    char            *base;   /* "http://host:port" without a slash at its end */
    char            *bearer; /* "Bearer KEY", NULL without */
    struct tls_files tls;
    atomic_bool      has_bucket;
};

/* One request and what its answer said. */
struct transfer {
    struct remote      *remote;
    const char         *name; /* for sentences: the blob, or the prefix of a list */
    char                url[2048];
    struct http_pair    headers[3];
    struct http_body    body;
    struct http_request http;
    struct http_answer  answer;
    char                etag[CHECKSUM_BYTES]; /* "" when it gave none that can be one of ours */
    int64_t             head;
    bool                is_away; /* it went wrong on the way, or at the gateway: later it may go well */
};

/* ---- any transfer ----------------------------------------------------------------- */

static void read_headers(struct transfer *t)
{
    const char *etag = http_header(&t->answer, "ETag"), *head = http_header(&t->answer, BLOB_HEAD_HEADER);

    if (etag && strlen(etag) == sizeof t->etag + 1 && etag[0] == '"' && etag[sizeof t->etag] == '"')
        memcpy(t->etag, etag + 1, sizeof t->etag - 1);
    if (http_header(&t->answer, BLOB_BUCKET_HEADER))
        atomic_store(&t->remote->has_bucket, true);
    if (head && strlen(head) < 19)
        t->head = strtoll(head, NULL, 10);
}

static void transfer_begin(struct transfer *t, struct remote *r, const char *path, const char *name,
                           const atomic_bool *is_closing)
{
    *t = (struct transfer){.remote = r, .name = name, .headers = {{"Authorization", r->bearer}}};
    snprintf(t->url, sizeof t->url, "%s/blobs%s%s", r->base, path, name);
    t->http = (struct http_request){.method = "GET",
                                    .url = t->url,
                                    .headers = t->headers,
                                    .answer_max = ANSWER_BYTES_MAX,
                                    .is_cancelled = is_closing,
                                    .tls = r->tls,
                                    .connect_ms = CONNECT_MAX_MS,
                                    .slow_s = STILL_MAX_S,
                                    .is_direct = true,
                                    .is_large = true};
}

static void transfer_set_body(struct transfer *t, const char *method, const char *type, struct http_body body)
{
    t->headers[1] = (struct http_pair){"Content-Type", type};
    t->body = body;
    t->http.method = method;
    t->http.body = &t->body;
}

static void transfer_end(struct transfer *t) { http_answer_free(&t->answer); }

/* Runs it; an answer of any status is ERR_OK. */
static enum err transfer_run(struct transfer *t, struct fault *why)
{
    enum err e = http_exchange(&t->http, &t->answer, why);

    read_headers(t);
    if (e)
        return e;
    if (atomic_load(t->http.is_cancelled))
        return closing_fault(why);
    /* A gateway that refuses an upload may close before it has read all: its answer tells more than the break. */
    if (!t->answer.code || (t->answer.code == CURLE_SEND_ERROR && t->answer.status >= 400))
        return ERR_OK;
    t->is_away = true;
    return fault_set(why, ERR_IO, "the gateway's blobs, at %s: %s", t->name, t->answer.failure);
}

static json_t *answer_json(const struct transfer *t)
{
    return json_loadb(t->answer.body.data, t->answer.body.len, 0, NULL);
}

/* Whether it speaks of the gateway's own state, or of what a proxy in front of it found; keys too come and go. */
static bool is_of_the_gateway(long status)
{
    return status == 401 || status == 403 || status == 404 || status == 408 || status == 429 ||
           (status >= 500 && status != 507);
}

/* An answer that was not hoped for, with the gateway's own words. That there is no such blob ends a job for good, so
 * only a gateway is believed, and not anybody else who knows no such page. */
static enum err status_fault(struct transfer *t, struct fault *why)
{
    json_t     *doc = answer_json(t);
    const char *detail = json_string_value(json_object_get(doc, "detail"));
    const char *code = json_string_value(json_object_get(doc, "code"));
    enum err    e = t->answer.status == 507 ? ERR_DISK_FULL : ERR_IO;

    if (t->answer.status == 404 && code && strcmp(code, err_code(ERR_NOT_FOUND)) == 0)
        e = ERR_NO_BLOB;
    if (e == ERR_NO_BLOB)
        fault_set(why, e, "there is no blob %s at the gateway", t->name);
    else
        fault_set(why, e, "the gateway answers %ld for blob %s%s%s", t->answer.status, t->name, detail ? ": " : "",
                  detail ? detail : "");
    t->is_away = e == ERR_IO && is_of_the_gateway(t->answer.status);
    json_decref(doc);
    return e;
}

/* ---- open ---------------------------------------------------------------------------- */

enum err remote_open(const char *url, const char *key, const struct tls_files *tls, struct remote **out,
                     struct fault *why)
{
    struct remote *r;
    size_t         len = strlen(url);

    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) || len > 1024)
        return fault_set(why, ERR_CONFIG, "the url of blobs is to be http:// or https://, host and port of a gateway");
    if (key && strpbrk(key, "\r\n"))
        return fault_set(why, ERR_CONFIG, "the key for the gateway's blobs has more than one line");
    if (curl_load("MILLRACE_BLOB_URL", why))
        return ERR_CONFIG;
    r = xcalloc(1, sizeof *r);
    r->base = xstrdup(url);
    r->tls = *tls;
    while (len && r->base[len - 1] == '/')
        r->base[--len] = '\0';
    if (key && key[0])
        r->bearer = xprintf("Bearer %s", key);
    *out = r;
    return ERR_OK;
}

/* What the gateway says of a blob that nobody has: that there is none, unless it would say no more of any other. */
enum err remote_try(struct remote *r, const atomic_bool *is_closing, struct fault *why)
{
    struct transfer t;
    json_t         *doc;
    const char     *code;
    enum err        e;

    transfer_begin(&t, r, "/", "00000000-0000-7000-8000-000000000000", is_closing);
    t.http.total_ms = TRY_MAX_MS;
    t.http.is_one_shot = true; /* the loop's thread would keep the connection for ever */
    e = transfer_run(&t, NULL);
    doc = e ? NULL : answer_json(&t);
    code = json_string_value(json_object_get(doc, "code"));
    if (code && !strcmp(code, err_code(ERR_KEY)))
        e = fault_set(why, ERR_CONFIG, "the gateway of MILLRACE_BLOB_URL, %.200s, refuses %s", r->base,
                      r->bearer ? "the key in MILLRACE_BLOB_KEY_FILE"
                                : "calls without a key: name the file that has one in MILLRACE_BLOB_KEY_FILE");
    else if (code && !strcmp(code, err_code(ERR_NO_BLOBS)))
        e = fault_set(why, ERR_CONFIG,
                      "the gateway of MILLRACE_BLOB_URL, %.200s, keeps no blobs: it has no MILLRACE_BLOB_DIR", r->base);
    else
        e = ERR_OK; /* also where it is away: jobs wait for it */
    json_decref(doc);
    transfer_end(&t);
    return e;
}

void remote_close(struct remote *r)
{
    if (!r)
        return;
    free(r->base);
    free(r->bearer);
    free(r);
}

/* ---- get ------------------------------------------------------------------------------- */

struct receiver {
    struct transfer   t;
    const struct dir *dir;
    const char       *name;
    int64_t           room;
    int64_t           idle_ms; /* what has been given up for it, as cache_give_up counts */
    struct draft      draft;   /* fd -1 until the answer's body begins */
    int64_t           size, at;
    char             *front; /* the head: it belongs behind the rest in the checksum */
    struct checksum  *sum;
    struct fault     *why;
};

/* The answer is a blob: room for it. */
static enum err receive_begin(struct receiver *v)
{
    int64_t size = v->t.answer.length;

    read_headers(&v->t);
    if (size < 0 || !v->t.etag[0] || v->t.head < 0 || v->t.head > size || v->t.head > HEAD_BYTES_MAX)
        return fault_set(v->why, ERR_IO, "the gateway does not say how long blob %s is and what its checksum", v->name);
    if (v->room >= 0 && size > v->room)
        return fault_set(v->why, ERR_DISK_FULL, "blob %s has %lld bytes; the cache has room for %lld", v->name,
                         (long long)size, (long long)v->room);
    v->size = size;
    v->front = xmalloc((size_t)v->t.head + 1);
    return cache_begin_copy(v->dir, v->name, v->size, &v->idle_ms, v->t.http.is_cancelled, &v->draft, v->why);
}

static void receive_sum(struct receiver *v, const char *bytes, size_t len)
{
    size_t front = 0;

    if (v->at < v->t.head) {
        front = (size_t)(v->t.head - v->at) < len ? (size_t)(v->t.head - v->at) : len;
        memcpy(v->front + v->at, bytes, front);
    }
    checksum_add(v->sum, bytes + front, len - front);
}

static enum err on_blob(void *ctx, const struct http_answer *a, int64_t offset, const char *bytes, size_t len,
                        struct fault *why)
{
    struct receiver *v = ctx;
    enum err         e;

    if (a->status != 200)
        return ERR_OK; /* remote_get reports it */
    e = offset ? ERR_OK : receive_begin(v);
    if (!e && (int64_t)len > v->size - v->at)
        e = fault_set(why, ERR_IO, "the gateway sends more of blob %s than it has", v->name);
    if (!e)
        e = draft_write(&v->draft, bytes, len, v->at, why);
    if (e)
        return e;
    receive_sum(v, bytes, len);
    v->at += (int64_t)len;
    return ERR_OK;
}

/* All has come: is it what the gateway keeps? */
static enum err receive_check(struct receiver *v, struct sum *s)
{
    checksum_add(v->sum, v->front, (size_t)v->t.head);
    checksum_hex(v->sum, s->xxh3);
    if (v->at != v->size || strcmp(s->xxh3, v->t.etag) != 0)
        return fault_set(v->why, ERR_IO, "blob %s came damaged: %lld of %lld bytes with the checksum %s, not %s",
                         v->name, (long long)v->at, (long long)v->size, s->xxh3, v->t.etag);
    s->size = v->size;
    s->head = v->t.head;
    return ERR_OK;
}

enum err remote_get(struct remote *r, const struct dir *d, const char *name, int64_t room,
                    const atomic_bool *is_closing, bool *is_away, struct fault *why)
{
    struct receiver v = {.dir = d,
                         .name = name,
                         .room = room,
                         .idle_ms = CACHE_IDLE_MS,
                         .draft = {.fd = -1},
                         .sum = checksum_new(),
                         .why = why};
    struct sum      s = {0};
    enum err        e;

    transfer_begin(&v.t, r, "/", name, is_closing);
    v.t.http.receive = on_blob;
    v.t.http.ctx = &v;
    e = transfer_run(&v.t, why);
    if (!e && v.t.answer.status != 200)
        e = status_fault(&v.t, why);
    if (!e && v.draft.fd < 0)
        e = receive_begin(&v); /* it has no bytes */
    if (!e)
        e = receive_check(&v, &s);
    if (!e)
        e = cache_seal_copy(d, &v.draft, name, &s, &v.idle_ms, is_closing, why);
    draft_drop(d, &v.draft);
    *is_away = v.t.is_away;
    transfer_end(&v.t);
    checksum_free(v.sum);
    free(v.front);
    return e;
}

/* ---- put -------------------------------------------------------------------------------- */

struct sender {
    struct transfer  t;
    int              fd;
    int64_t          at;
    struct sum      *s;
    struct checksum *sum;
    struct fault    *why;
};

/* The bytes are read: what was said of them must be true before the gateway has the last of them. */
static enum err send_check(struct sender *x)
{
    char hex[CHECKSUM_BYTES];

    checksum_hex(x->sum, hex);
    if (x->s->head == 0 && strcmp(hex, x->s->xxh3) != 0)
        return fault_set(x->why, ERR_DIGEST, "the bytes of blob %s have the checksum %s, not %s", x->t.name, hex,
                         x->s->xxh3);
    strcpy(x->s->xxh3, hex); /* the gateway gets it in one go and knows of no head */
    x->s->head = 0;
    return ERR_OK;
}

static enum err on_wanted(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    struct sender *x = ctx;

    if (io_read_at(x->fd, out, len, offset) < len)
        return io_fault(why, errno ? errno : EIO, "reading back", x->t.name);
    if (offset < x->at) { /* libcurl begins again */
        checksum_free(x->sum);
        x->sum = checksum_new();
    }
    checksum_add(x->sum, out, len);
    x->at = offset + (int64_t)len;
    return x->at == x->s->size ? send_check(x) : ERR_OK;
}

/* The name is taken: by the same bytes, when an earlier answer was lost? */
static enum err check_existing(struct remote *r, const char *name, const struct sum *s, const atomic_bool *is_closing,
                               bool *is_away, struct fault *why)
{
    struct transfer t;
    enum err        e;

    transfer_begin(&t, r, "/", name, is_closing);
    t.http.method = "HEAD";
    e = transfer_run(&t, why);
    if (!e && t.answer.status != 200)
        e = status_fault(&t, why);
    if (!e && (t.answer.length != s->size || strcmp(t.etag, s->xxh3) != 0))
        e = fault_set(why, ERR_WRONG_STATE, "there is another blob %s at the gateway already", name);
    *is_away = t.is_away;
    transfer_end(&t);
    return e;
}

/* What s says when the gateway may have refused before it had read all: of a file that was not read to its end. */
static enum err read_rest(struct sender *x)
{
    char    *bytes = xmalloc((size_t)CHUNK_BYTES);
    enum err e = ERR_OK;

    for (int64_t left; !e && (left = x->s->size - x->at);)
        if (atomic_load(x->t.http.is_cancelled))
            e = closing_fault(x->why);
        else
            e = on_wanted(x, x->at, bytes, (size_t)(left < CHUNK_BYTES ? left : CHUNK_BYTES), x->why);
    free(bytes);
    return e;
}

enum err remote_put(struct remote *r, const char *name, int fd, struct sum *s, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why)
{
    struct sender x = {.fd = fd, .s = s, .sum = checksum_new(), .why = why};
    enum err      e = ERR_OK;

    transfer_begin(&x.t, r, "/", name, is_closing);
    transfer_set_body(&x.t, "PUT", "application/octet-stream", (struct http_body){s->size, on_wanted, &x});
    /* A kept connection breaks if the gateway reads nothing for CONNECT_MAX_MS. A large upload must outlast that, and
     * loses little by a handshake. */
    x.t.http.is_one_shot = s->size >= OWN_CONNECTION_BYTES;
    if (s->size == 0)
        e = send_check(&x); /* no byte will be asked for */
    if (!e)
        e = transfer_run(&x.t, why);
    if (!e && x.t.answer.status == 409) {
        e = read_rest(&x);
        if (!e)
            e = check_existing(r, name, s, is_closing, &x.t.is_away, why);
    } else if (!e && x.t.answer.status != 201) {
        e = status_fault(&x.t, why);
    } else if (!e && strcmp(x.t.etag, s->xxh3) != 0) {
        e = fault_set(why, ERR_IO, "blob %s arrived damaged at the gateway: its checksum is %s there, not %s", name,
                      x.t.etag, s->xxh3);
    }
    *is_away = x.t.is_away;
    transfer_end(&x.t);
    checksum_free(x.sum);
    return e;
}

/* ---- signed URLs ---- */

bool remote_has_bucket(const struct remote *r) { return atomic_load(&r->has_bucket); }

enum err remote_grant(struct remote *r, const char *name, const char *request, const atomic_bool *is_closing,
                      struct buf *answer, bool *is_away, struct fault *why)
{
    struct transfer t;
    char            path[BLOB_NAME_BYTES + sizeof "/urls"];
    enum err        e;

    snprintf(path, sizeof path, "%s/urls", name);
    transfer_begin(&t, r, "/", path, is_closing);
    t.name = name;
    t.http.is_large = false;
    transfer_set_body(&t, "POST", "application/json", http_body_of(request, strlen(request)));
    e = transfer_run(&t, why);
    if (!e && t.answer.status == 501) { /* the gateway has no bucket */
        atomic_store(&r->has_bucket, false);
        e = fault_set(why, ERR_NO_BLOBS, "the gateway signs no URLs for blob %s", name);
    } else if (!e && t.answer.status != 200) {
        e = status_fault(&t, why);
    } else if (!e) {
        *answer = t.answer.body;
        t.answer.body = (struct buf){0};
    }
    *is_away = t.is_away;
    transfer_end(&t);
    return e;
}

/* ---- list, delete ------------------------------------------------------------------------ */

static enum err read_names(const struct transfer *t, struct names *out, struct fault *why)
{
    json_t *doc = answer_json(t);
    json_t *rows = json_object_get(doc, "blobs"), *row;
    size_t  i;
    bool    is_good = json_is_array(rows);

    json_array_foreach(rows, i, row)
    {
        const char *name = json_string_value(json_object_get(row, "id"));

        if (name && blob_name_is_valid(name) && !strncmp(name, t->name, strlen(t->name)))
            names_add(out, name);
        else
            is_good = false;
    }
    json_decref(doc);
    return is_good ? ERR_OK : fault_set(why, ERR_IO, "the gateway's list of blobs %s is none", t->name);
}

enum err remote_list(struct remote *r, const char *prefix, struct names *out, const atomic_bool *is_closing,
                     struct fault *why)
{
    struct transfer t;
    enum err        e;

    transfer_begin(&t, r, "?prefix=", prefix, is_closing);
    e = transfer_run(&t, why);
    if (!e && t.answer.status != 200)
        e = status_fault(&t, why);
    if (!e)
        e = read_names(&t, out, why);
    transfer_end(&t);
    return e;
}

void remote_delete(struct remote *r, const char *name, const atomic_bool *is_closing)
{
    struct transfer t;

    transfer_begin(&t, r, "/", name, is_closing);
    t.http.method = "DELETE";
    (void)transfer_run(&t, NULL); /* the gateway's own sweep finds what is left */
    transfer_end(&t);
}
