/* SPDX-License-Identifier: Apache-2.0 */
/* xml.c - see the header. */
#include "common/s3/xml.h"

#include <ctype.h>
#include <expat.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/net/url.h"

#define PATH_MAX_BYTES 512
#define SIZE_DIGITS_MAX 18

/* ---- any document ---- */

struct reader {
    XML_Parser parser;
    struct buf path, text;
    bool       is_rejected;
    s3_xml_fn *on_element;
    void      *ctx;
};

static void reject(struct reader *r)
{
    r->is_rejected = true;
    XML_StopParser(r->parser, XML_FALSE);
}

static void on_start(void *arg, const char *name, const char **attributes)
{
    struct reader *r = arg;

    (void)attributes;
    buf_printf(&r->path, "/%s", name);
    r->text.len = 0;
    if (r->path.len > PATH_MAX_BYTES)
        reject(r);
}

static void on_text(void *arg, const char *text, int len)
{
    buf_append(&((struct reader *)arg)->text, text, (size_t)len);
}

static void on_end(void *arg, const char *name)
{
    struct reader *r = arg;

    if (r->is_rejected)
        return;
    *buf_reserve(&r->text, 1) = '\0';
    if (!r->on_element(r->ctx, r->path.data + 1, r->text.data))
        reject(r);
    r->text.len = 0;
    r->path.len -= strlen(name) + 1;
    r->path.data[r->path.len] = '\0';
}

/* A DOCTYPE could define entities that expand to gigabytes. */
static void on_doctype(void *arg, const char *name, const char *system_id, const char *public_id, int has_subset)
{
    (void)name, (void)system_id, (void)public_id, (void)has_subset;
    reject(arg);
}

bool s3_xml_read(const struct buf *xml, s3_xml_fn *on_element, void *ctx)
{
    struct reader r = {.on_element = on_element, .ctx = ctx};
    size_t        start = 0;
    bool          is_read;

    while (start < xml->len && isspace((unsigned char)xml->data[start]))
        start++;
    if (start == xml->len || xml->len > INT_MAX)
        return false;
    r.parser = XML_ParserCreate("UTF-8");
    if (!r.parser)
        abort(); /* out of memory */
    XML_SetUserData(r.parser, &r);
    XML_SetElementHandler(r.parser, on_start, on_end);
    XML_SetCharacterDataHandler(r.parser, on_text);
    XML_SetStartDoctypeDeclHandler(r.parser, on_doctype);
    is_read = XML_Parse(r.parser, xml->data + start, (int)(xml->len - start), XML_TRUE) == XML_STATUS_OK;
    XML_ParserFree(r.parser);
    buf_free(&r.path);
    buf_free(&r.text);
    return is_read && !r.is_rejected;
}

static bool copy_text(const char *text, char *out, size_t size)
{
    return (size_t)snprintf(out, size, "%s", text) < size;
}

struct search {
    const char *path;
    char       *out;
    size_t      size;
};

static bool on_searched(void *ctx, const char *path, const char *text)
{
    const struct search *s = ctx;

    return strcmp(path, s->path) != 0 || copy_text(text, s->out, s->size);
}

bool s3_xml_find(const struct buf *xml, const char *path, char *out, size_t size)
{
    *out = '\0';
    if (!s3_xml_read(xml, on_searched, &(struct search){path, out, size}))
        *out = '\0';
    return *out;
}

/* ---- a page of a listing ---- */

struct listing {
    struct s3_page  page;
    struct s3_entry entry; /* the one being read */
    bool            is_listing, is_truncated, is_encoded;
};

static bool add_entry(struct listing *l)
{
    if (!l->entry.key || l->entry.size < 0 || l->page.count == S3_PAGE_MAX)
        return false;
    l->page.entries = xrealloc(l->page.entries, (l->page.count + 1) * sizeof l->entry);
    l->page.entries[l->page.count++] = l->entry;
    l->entry = (struct s3_entry){.size = -1};
    return true;
}

static void read_field(struct s3_entry *entry, const char *name, const char *text)
{
    if (!strcmp(name, "Key")) {
        free(entry->key);
        entry->key = xstrdup(text);
    } else if (!strcmp(name, "Size")) {
        entry->size = s3_read_size(text);
    } else if (!strcmp(name, "ETag")) {
        s3_read_etag(text, entry->etag); /* some servers have none for a folder */
    } else if (!strcmp(name, "LastModified")) {
        int64_t modified_ms = wall_parse(text);

        entry->modified_ms = modified_ms < 0 ? 0 : modified_ms;
    }
}

static bool on_listed(void *ctx, const char *path, const char *text)
{
    static const char fields[] = "ListBucketResult/Contents/";
    struct listing   *l = ctx;

    if (!strncmp(path, fields, sizeof fields - 1))
        read_field(&l->entry, path + sizeof fields - 1, text);
    else if (!strcmp(path, "ListBucketResult/Contents"))
        return add_entry(l);
    else if (!strcmp(path, "ListBucketResult/NextContinuationToken"))
        return copy_text(text, l->page.next, sizeof l->page.next);
    else if (!strcmp(path, "ListBucketResult/IsTruncated"))
        l->is_truncated = !strcmp(text, "true");
    else if (!strcmp(path, "ListBucketResult/EncodingType"))
        l->is_encoded = !strcmp(text, "url");
    else if (!strcmp(path, "ListBucketResult"))
        l->is_listing = true;
    return true;
}

static void decode_keys(struct s3_page *page)
{
    size_t kept = 0;

    for (size_t i = 0; i < page->count; i++)
        if (s3_decode_key(page->entries[i].key))
            page->entries[kept++] = page->entries[i];
        else
            free(page->entries[i].key);
    page->count = kept;
}

bool s3_xml_page(const struct buf *xml, struct s3_page *out)
{
    struct listing l = {.entry.size = -1};
    bool           is_read = s3_xml_read(xml, on_listed, &l) && l.is_listing && (!l.is_truncated || *l.page.next);

    free(l.entry.key);
    if (!is_read)
        s3_page_free(&l.page);
    if (!l.is_truncated)
        *l.page.next = '\0';
    if (l.is_encoded) /* a server may ignore encoding-type */
        decode_keys(&l.page);
    *out = l.page;
    return is_read;
}

void s3_page_free(struct s3_page *page)
{
    for (size_t i = 0; i < page->count; i++)
        free(page->entries[i].key);
    free(page->entries);
    *page = (struct s3_page){0};
}

/* ---- values ---- */

bool s3_decode_key(char *key)
{
    size_t len = strlen(key);

    for (char *plus = strchr(key, '+'); plus; plus = strchr(plus, '+'))
        *plus = ' ';
    return url_unescape(key, key + len, key, len + 1);
}

bool s3_read_etag(const char *text, char out[OBJECT_ETAG_BYTES])
{
    size_t len = text ? strlen(text) : 0;

    if (len >= 2 && text[0] == '"' && text[len - 1] == '"') {
        text++;
        len -= 2;
    }
    if (!len || len >= OBJECT_ETAG_BYTES)
        return false;
    for (size_t i = 0; i < len; i++)
        if (text[i] <= ' ' || text[i] > '~' || text[i] == '"')
            return false;
    memcpy(out, text, len);
    out[len] = '\0';
    return true;
}

int64_t s3_read_size(const char *text)
{
    size_t digits = text ? strspn(text, "0123456789") : 0;

    return digits && digits <= SIZE_DIGITS_MAX && !text[digits] ? strtoll(text, NULL, 10) : -1;
}
