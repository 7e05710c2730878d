/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.c - expands prefixes through GET /objects, and names objects as local paths are named. */
#include "cli/program/addresses.h"

#include <stdlib.h>

#include "cli/client/jobs.h"
#include "cli/markers.h"
#include "cli/program/pack.h"
#include "cli/query.h"
#include "common/job/object.h"
#include "common/str.h"

struct expansion {
    const char       *folder; /* the prefix without its last slash */
    struct file_list *list;
};

static void add_object(struct file_list *list, const char *address, size_t name_at)
{
    file_list_add(
        list, (struct sent_file){.name = xstrdup(address + name_at), .path = xstrdup(address), .part = PART_OBJECT});
}

/* The object's name is its whole address. */
static void add_listed(void *ctx, const struct listed *object)
{
    const struct expansion *x = ctx;

    if (starts_with(object->name, x->folder))
        add_object(x->list, object->name, (size_t)(basename(x->folder) - x->folder));
}

static void add_page(const json_t *objects, const char *bucket, struct markers *markers)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        char         *address = xprintf(OBJECT_SCHEME "%s/%s", bucket, text_of(object, "key"));

        markers_filter(markers,
                       &(struct listed){.name = address, .size = (uint64_t)count_of(object, "size"), .etag = ""});
        free(address);
    }
}

/* Stops when there are too many. is_guess: the address may be an object's, which needs no right to list. */
static enum outcome add_prefix(struct cli *cli, const char *folder, const char *bucket, bool is_guess,
                               struct file_list *list)
{
    size_t         before = list->count;
    struct markers markers = {.each = add_listed, .ctx = &(struct expansion){folder, list}};
    json_t        *page = NULL;
    enum outcome   o;

    do {
        struct transfer t;

        transfer_init(&t, "GET", "/objects");
        if (page)
            query_put(&t.path, "after", text_of(page, "next"));
        query_put(&t.path, "prefix", folder);
        buf_printf(&t.path, "%%2F");
        o = http_do(cli->http, &t);
        is_guess = is_guess && !page;
        json_decref(page);
        page = o ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
        if (o == EXIT_REFUSED && is_guess)
            o = EXIT_OK;
        if (o)
            complain("%s (listing %s/)", t.reason, folder);
        add_page(json_object_get(page, "objects"), bucket, &markers);
        transfer_free(&t);
    } while (*text_of(page, "next") && list->count - before <= DATA_VALUES_MAX);
    markers_end(&markers);
    json_decref(page);
    return o;
}

static enum outcome add_address(struct cli *cli, const char *address, struct file_list *list)
{
    struct object_address parsed;
    struct fault          why;
    size_t                before = list->count;
    bool                  has_slash = !*basename(address), may_be_object;
    char                 *folder;
    enum outcome          o;

    if (object_read_prefix(address, &parsed, &why))
        return give_up(EXIT_USAGE, "--with: %s", why.detail);
    may_be_object = *parsed.key && !has_slash;
    folder = xprintf("%.*s", (int)strlen(address) - has_slash, address);
    o = add_prefix(cli, folder, parsed.bucket, may_be_object, list);
    free(folder);
    if (o || list->count > before)
        return o;
    if (!may_be_object)
        return give_up(EXIT_REFUSED, "there is no object below %s", address);
    add_object(list, address, (size_t)(basename(address) - address));
    return EXIT_OK;
}

enum outcome addresses_list(struct cli *cli, const char *const *paths, struct file_list *list)
{
    enum outcome o = EXIT_OK;

    for (; *paths && !o; paths++)
        if (pack_is_address(*paths))
            o = add_address(cli, *paths, list);
    return o;
}

enum outcome addresses_check(const struct file_list *list, int room)
{
    int count = 0;

    for (size_t i = 0; i < list->count; i++)
        count += list->files[i].part == PART_OBJECT;
    if (count <= room)
        return EXIT_OK;
    return give_up(EXIT_USAGE,
                   "--with has more than the %d objects that a job can take; name fewer, download them and name their "
                   "folder, or run a job for each with `millrace map`",
                   room);
}

void addresses_put_values(const struct file_list *list, char **values)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->files[i].part == PART_OBJECT)
            *values++ = xprintf("%s=%s", list->files[i].name, list->files[i].path);
}
