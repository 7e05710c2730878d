/* SPDX-License-Identifier: Apache-2.0 */
/* sigv4.c - see the header. */
#include "common/s3/sigv4.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/hex.h"

#define ALGORITHM "AWS4-HMAC-SHA256"
#define SCOPE_FORMAT "%.8s/%s/s3/aws4_request"
#define UNRESERVED "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~"

/* out may be the key. */
static void hmac(const void *key, size_t key_len, const char *text, unsigned char out[SHA256_DIGEST_LENGTH])
{
    unsigned char digest[SHA256_DIGEST_LENGTH];

    if (!HMAC(EVP_sha256(), key, (int)key_len, (const unsigned char *)text, strlen(text), digest, NULL))
        abort(); /* out of memory */
    memcpy(out, digest, sizeof digest);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct http_pair *)a)->name, ((const struct http_pair *)b)->name);
}

/* Returns the pairs of both lists that have a value, as one sorted list (owned). */
static struct http_pair *merge(const struct http_pair *first, const struct http_pair *second)
{
    const struct http_pair *lists[] = {first, second}, end = {0};
    struct buf              all = {0};

    for (size_t i = 0; i < 2; i++)
        for (const struct http_pair *p = lists[i]; p && p->name; p++)
            if (p->value)
                buf_append(&all, p, sizeof *p);
    buf_append(&all, &end, sizeof end);
    qsort(all.data, all.len / sizeof end - 1, sizeof end, by_name);
    return (struct http_pair *)(void *)all.data;
}

/* A header's value is signed without blanks at its ends, and with one blank for each run of them. */
static void put_trimmed(struct buf *out, const char *value)
{
    for (value += strspn(value, " \t"); *value;) {
        size_t word = strcspn(value, " \t");

        buf_append(out, value, word);
        value += word + strspn(value + word, " \t");
        if (*value)
            buf_text(out, " ");
    }
}

static void put_headers(const struct sigv4_request *r, struct buf *lines, struct buf *names)
{
    struct http_pair *all = merge(r->headers, (const struct http_pair[]){{"host", r->host}, {0}});

    for (const struct http_pair *p = all; p->name; p++) {
        buf_printf(names, "%s%s", p == all ? "" : ";", p->name);
        buf_printf(lines, "%s:", p->name);
        put_trimmed(lines, p->value);
        buf_printf(lines, "\n");
    }
    free(all);
}

static void put_query(const struct sigv4_request *r, const struct sigv4_key *key, const char *time,
                      const char *header_names, struct buf *out)
{
    struct buf        credential = {0};
    char              valid_s[24];
    struct http_pair *all;

    buf_printf(&credential, "%s/" SCOPE_FORMAT, key->id, time, r->region);
    snprintf(valid_s, sizeof valid_s, "%lld", (long long)r->valid_s);
    all = merge(r->query, (const struct http_pair[]){{"X-Amz-Algorithm", ALGORITHM},
                                                     {"X-Amz-Credential", credential.data},
                                                     {"X-Amz-Date", time},
                                                     {"X-Amz-Expires", valid_s},
                                                     {"X-Amz-Security-Token", *key->token ? key->token : NULL},
                                                     {"X-Amz-SignedHeaders", header_names},
                                                     {0}});
    for (const struct http_pair *p = all; p->name; p++) {
        buf_printf(out, "%s%s=", p == all ? "" : "&", p->name);
        sigv4_encode(out, p->value, false);
    }
    free(all);
    buf_free(&credential);
}

void sigv4_encode(struct buf *out, const char *text, bool keeps_slashes)
{
    while (*text) {
        size_t plain = strspn(text, keeps_slashes ? UNRESERVED "/" : UNRESERVED);

        buf_append(out, text, plain);
        text += plain;
        if (*text)
            buf_printf(out, "%%%02X", (unsigned char)*text++);
    }
    *buf_reserve(out, 1) = '\0';
}

void sigv4_signature(const char *canonical, const char *time, const char *region, const char *secret,
                     char out[SIGV4_HEX_BYTES])
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    char          day[9];
    struct buf    text = {0}, first_key = {0};

    SHA256((const unsigned char *)canonical, strlen(canonical), digest);
    hex_write(out, digest, sizeof digest);
    buf_printf(&text, ALGORITHM "\n%s\n" SCOPE_FORMAT "\n%s", time, time, region, out);
    buf_printf(&first_key, "AWS4%s", secret);
    snprintf(day, sizeof day, "%.8s", time);
    hmac(first_key.data, first_key.len, day, digest);
    hmac(digest, sizeof digest, region, digest);
    hmac(digest, sizeof digest, "s3", digest);
    hmac(digest, sizeof digest, "aws4_request", digest);
    hmac(digest, sizeof digest, text.data, digest);
    hex_write(out, digest, sizeof digest);
    buf_free(&first_key);
    buf_free(&text);
}

static void put_anonymous_url(const struct sigv4_request *r, struct buf *url)
{
    struct http_pair *all = merge(r->query, NULL);

    buf_printf(url, "%s://%s", r->scheme, r->host);
    sigv4_encode(url, r->path, true);
    for (const struct http_pair *p = all; p->name; p++) {
        buf_printf(url, "%s%s=", p == all ? "?" : "&", p->name);
        sigv4_encode(url, p->value, false);
    }
    free(all);
}

void sigv4_url(const struct sigv4_request *r, const struct sigv4_key *key, struct buf *url)
{
    struct buf path = {0}, query = {0}, lines = {0}, names = {0}, canonical = {0};
    char       time[32], signature[SIGV4_HEX_BYTES];
    time_t     seconds = (time_t)(r->wall_ms / 1000);
    struct tm  utc;

    if (!*key->id) {
        put_anonymous_url(r, url);
        return;
    }
    strftime(time, sizeof time, "%Y%m%dT%H%M%SZ", gmtime_r(&seconds, &utc));
    sigv4_encode(&path, r->path, true);
    put_headers(r, &lines, &names);
    put_query(r, key, time, names.data, &query);
    buf_printf(&canonical, "%s\n%s\n%s\n%s\n%s\nUNSIGNED-PAYLOAD", r->method, path.data, query.data, lines.data,
               names.data);
    sigv4_signature(canonical.data, time, r->region, key->secret, signature);
    buf_printf(url, "%s://%s%s?%s&X-Amz-Signature=%s", r->scheme, r->host, path.data, query.data, signature);
    buf_free(&canonical);
    buf_free(&names);
    buf_free(&lines);
    buf_free(&query);
    buf_free(&path);
}
