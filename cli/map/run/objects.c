/* SPDX-License-Identifier: Apache-2.0 */
/* objects.c - follows the pages of GET /objects. */
#include "cli/map/run/objects.h"

#include <string.h>

#include "cli/client/jobs.h"
#include "cli/query.h"
#include "common/clock.h"
#include "common/job/object.h"

#define PAGE_OBJECTS 1000
#define NOTICE_MS 10000

/* *page is owned; NULL after an error. after: the token of the last page, or "". */
static enum outcome get_page(struct http *http, const char *prefix, int limit, const char *after, json_t **page)
{
    struct transfer t;
    enum outcome    o;

    transfer_init(&t, "GET", "/objects?limit=%d", limit);
    if (*after)
        query_put(&t.path, "after", after);
    query_put(&t.path, "prefix", prefix);
    buf_printf(&t.path, "%%2F");
    o = http_do(http, &t);
    *page = o ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (o)
        complain("%s (listing %s/)", t.reason, prefix);
    else if (!json_is_array(json_object_get(*page, "objects")))
        o = give_up(EXIT_AWAY, "%s answered %d with something that is no listing", http_url(http), t.status);
    if (o) {
        json_decref(*page);
        *page = NULL;
    }
    transfer_free(&t);
    return o;
}

enum outcome objects_check(struct http *http, const char *prefix, bool must_write)
{
    json_t      *page;
    enum outcome o = get_page(http, prefix, 1, "", &page);

    if (!o && must_write && strcmp(text_of(page, "access"), "write") != 0)
        o = give_up(EXIT_REFUSED,
                    "this key may only read %s/; choose another output, or ask the operator for \"access\": \"write\" "
                    "in MILLRACE_BUCKETS_FILE",
                    prefix);
    json_decref(page);
    return o;
}

/* Returns the key without the prefix, or NULL if it is not a key below it. */
static const char *name_of(const char *key, const char *prefix)
{
    const char *slash = strchr(prefix + strlen(OBJECT_SCHEME), '/');

    if (strlen(key) > OBJECT_KEY_MAX)
        return NULL;
    return slash ? prefix_below(slash + 1, key) : key;
}

static enum outcome take_page(const json_t *objects, const char                          *prefix,
                              void (*each)(void *ctx, const struct listed *object), void *ctx)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *entry = json_array_get(objects, i);
        struct listed object = {.name = name_of(text_of(entry, "key"), prefix),
                                .size = (uint64_t)count_of(entry, "size"),
                                .modified_ms = record_time_ms(text_of(entry, "modified")),
                                .etag = text_of(entry, "etag")};

        if (!object.name)
            return give_up(EXIT_AWAY, "the listing of %s/ has the key '%.200s', which does not belong there", prefix,
                           text_of(entry, "key"));
        each(ctx, &object);
    }
    return EXIT_OK;
}

enum outcome objects_list(struct http *http, const char *prefix, void (*each)(void *ctx, const struct listed *object),
                          void *ctx)
{
    struct buf   after = {0};
    size_t       count = 0;
    int64_t      notice_ms = mono_ms() + NOTICE_MS;
    enum outcome o;

    do {
        json_t *page;

        o = get_page(http, prefix, PAGE_OBJECTS, query_text(&after), &page);
        if (!o)
            o = take_page(json_object_get(page, "objects"), prefix, each, ctx);
        count += json_array_size(json_object_get(page, "objects"));
        after.len = 0;
        buf_printf(&after, "%s", text_of(page, "next"));
        json_decref(page);
        if (!o && mono_ms() >= notice_ms) {
            complain("listing %s/: %zu objects so far", prefix, count);
            notice_ms = mono_ms() + NOTICE_MS;
        }
    } while (!o && after.len);
    buf_free(&after);
    return o;
}
