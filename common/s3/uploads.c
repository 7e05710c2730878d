/* SPDX-License-Identifier: Apache-2.0 */
/* uploads.c - lists the open multipart uploads under a prefix. */
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/s3/bucket.h"
#include "common/s3/xml.h"

#define ROOT "ListMultipartUploadsResult"

struct upload {
    char    key[OBJECT_KEY_MAX + 1], id[S3_UPLOAD_ID_BYTES];
    int64_t begun_ms;
};

struct page {
    struct buf    uploads; /* of struct upload */
    struct upload current, next;
    bool          is_listing, is_truncated;
};

static void copy(char *out, size_t size, const char *text) { snprintf(out, size, "%s", text); }

static bool on_element(void *ctx, const char *path, const char *text)
{
    struct page *p = ctx;

    if (!strcmp(path, ROOT "/Upload/Key")) {
        copy(p->current.key, sizeof p->current.key, text);
    } else if (!strcmp(path, ROOT "/Upload/UploadId")) {
        copy(p->current.id, sizeof p->current.id, text);
    } else if (!strcmp(path, ROOT "/Upload/Initiated")) {
        p->current.begun_ms = wall_parse(text);
    } else if (!strcmp(path, ROOT "/Upload")) {
        buf_append(&p->uploads, &p->current, sizeof p->current);
        p->current = (struct upload){.begun_ms = -1};
    } else if (!strcmp(path, ROOT "/NextKeyMarker")) {
        copy(p->next.key, sizeof p->next.key, text);
    } else if (!strcmp(path, ROOT "/NextUploadIdMarker")) {
        copy(p->next.id, sizeof p->next.id, text);
    } else if (!strcmp(path, ROOT "/IsTruncated")) {
        p->is_truncated = !strcmp(text, "true");
    } else if (!strcmp(path, ROOT)) {
        p->is_listing = true;
    }
    return true;
}

static bool read_page(void *ctx, const struct http_answer *a)
{
    struct page *p = ctx;

    buf_free(&p->uploads);
    *p = (struct page){.current.begun_ms = -1};
    return s3_xml_read(&a->body, on_element, p) && p->is_listing;
}

static bool read_part_time(void *time_ms, const struct http_answer *a)
{
    char text[64];

    if (s3_xml_find(&a->body, "ListPartsResult/Part/LastModified", text, sizeof text))
        *(int64_t *)time_ms = wall_parse(text);
    return true;
}

/* SeaweedFS lists uploads without a time, so that of the first part stands in. */
static int64_t begun_ms(struct s3_bucket *b, const struct s3_call *call, const struct upload *u)
{
    const struct http_pair  query[] = {{"max-parts", "1"}, {"uploadId", u->id}, {0}};
    int64_t                 time_ms = u->begun_ms;
    const struct s3_request parts = {"GET", u->key, query, .read = read_part_time, .ctx = &time_ms};

    return time_ms < 0 && *u->id && s3_request(b, call, &parts, NULL, &(struct fault){0}) ? -1 : time_ms;
}

enum err s3_each_upload(struct s3_bucket *b, const struct s3_call *call, const char *prefix, s3_upload_fn *fn,
                        void *ctx, struct fault *why)
{
    struct page   page = {0};
    struct upload after;
    enum err      e;

    do {
        const struct http_pair query[] = {{"uploads", ""},
                                          {"prefix", prefix},
                                          {"key-marker", *page.next.key ? after.key : NULL},
                                          {"upload-id-marker", *page.next.id ? after.id : NULL},
                                          {0}};

        after = page.next;
        e = s3_request(b, call, &(struct s3_request){"GET", "", query, .read = read_page, .ctx = &page}, NULL, why);
        for (size_t i = 0; !e && i < page.uploads.len / sizeof after; i++) {
            const struct upload *u = (const struct upload *)(const void *)page.uploads.data + i;

            e = fn(ctx, u->key, u->id, begun_ms(b, call, u), why);
        }
    } while (!e && page.is_truncated && (strcmp(page.next.key, after.key) != 0 || strcmp(page.next.id, after.id) != 0));
    buf_free(&page.uploads);
    return e;
}
