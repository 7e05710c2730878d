/* SPDX-License-Identifier: Apache-2.0 */
/* listing.c - formats cells, and follows the pages of a list. */
#include "cli/client/listing.h"

#include <stdlib.h>
#include <string.h>

#include "cli/query.h"
#include "cli/table.h"
#include "common/sys/quote.h"
#include "common/str.h"
#include "common/text.h"

#define PAGE_MAX 1000        /* objects in one answer */
#define COMMAND_END_BYTES 36 /* kept at each end of a long command: the arguments that differ are often the last */
#define ELLIPSIS " ... "

/* ---- cells ---- */

static void put_scalar(const json_t *value, struct buf *out)
{
    char *json =
        json_is_string(value) ? NULL : json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));

    buf_text(out, json_is_string(value) ? json_string_value(value) : json ? json : "");
    free(json);
}

void cell_text(const json_t *value, struct buf *out)
{
    const char *name, *gap = "";
    json_t     *item;

    if (!json_is_array(value) && !json_is_object(value) && !json_is_null(value))
        put_scalar(value, out);
    for (size_t i = 0; i < json_array_size(value); i++) {
        buf_text(out, i ? " " : "");
        put_scalar(json_array_get(value, i), out);
    }
    json_object_foreach((json_t *)value, name, item)
    {
        buf_printf(out, "%s%s=", gap, name);
        put_scalar(item, out);
        gap = " ";
    }
}

void cell_number(const json_t *value, struct buf *out)
{
    if (json_is_integer(value))
        buf_int(out, json_integer_value(value));
    else if (json_is_real(value))
        buf_printf(out, "%.1f", json_real_value(value));
}

void cell_time(const json_t *value, struct buf *out)
{
    const char *time = json_is_string(value) ? json_string_value(value) : "";

    buf_append(out, time, strcspn(time, "."));
    buf_text(out, strchr(time, '.') ? "Z" : "");
}

void cell_flag(const json_t *value, struct buf *out) { buf_text(out, json_is_true(value) ? "yes" : "no"); }

/* Owned. The worker removes the separator likewise; it keeps a value from being read as a placeholder. */
static char *argument_without(const char *argument, const char *separator)
{
    struct buf  word = {0};
    const char *found;

    for (; *separator && (found = strstr(argument, separator)); argument = found + strlen(separator))
        buf_append(&word, argument, (size_t)(found - argument));
    buf_printf(&word, "%s", argument);
    return buf_detach(&word);
}

/* In a line of a batch, a single argument may be a string. */
static void put_arguments(const json_t *params, struct buf *out)
{
    const json_t *list = json_object_get(params, "arg");
    size_t        count = json_is_array(list) ? json_array_size(list) : 1;
    char        **words = xcalloc(count + 1, sizeof *words);

    for (size_t i = 0; i < count; i++) {
        const char *argument = json_string_value(json_is_array(list) ? json_array_get(list, i) : list);

        words[i] = argument_without(argument ? argument : "", text_of(params, "separator"));
    }
    quote_words(out, (const char *const *)words, count);
    while (count)
        free(words[--count]);
    free(words);
}

static void put_shortened(const struct buf *text, struct buf *out)
{
    size_t tail = text->len - COMMAND_END_BYTES;

    if (text->len <= COMMAND_END_BYTES + strlen(ELLIPSIS) + COMMAND_END_BYTES) {
        buf_append(out, text->data, text->len);
        return;
    }
    while (tail < text->len && !text_character(text->data + tail, text->len - tail))
        tail++;
    buf_append(out, text->data, COMMAND_END_BYTES - text_unfinished(text->data, COMMAND_END_BYTES));
    buf_text(out, ELLIPSIS);
    buf_append(out, text->data + tail, text->len - tail);
}

/* Jobs with the same command differ in the name of their input (`map`) or their label. A sweep's label only repeats
 * its values. */
void cell_command(const json_t *value, struct buf *out)
{
    const json_t *params = json_object_get(value, "params");
    bool          is_program = !strcmp(text_of(value, "kind"), "run") && json_object_get(params, "arg");
    const char   *note = is_program ? text_of(params, "name") : "";
    const json_t *options = json_object_get(params, "process") ? params : value; /* a schedule has them in params */
    struct buf    text = {0};

    if (starts_with(text_of(options, "process"), "spawn-")) { /* all spawned calls have the same command line */
        buf_text(out, text_of(options, "label"));
        return;
    }
    if (is_program)
        put_arguments(params, &text);
    else
        cell_text(params, &text);
    if (!*note && !(is_program && json_object_get(value, "values")))
        note = text_of(value, "label");
    if (*note)
        buf_printf(&text, "%s(%s)", text.len ? " " : "", note);
    put_shortened(&text, out);
    buf_free(&text);
}

/* ---- tables ---- */

/* Owned. */
static char *cell_of(const struct column *column, const json_t *object)
{
    struct buf text = {0};

    column->put(column->member ? json_object_get(object, column->member) : object, &text);
    return buf_detach(&text);
}

static void print_table(struct table *table)
{
    struct buf text = {0};

    table_end(table, &text);
    fwrite(text.data ? text.data : "", 1, text.len, stdout);
    fflush(stdout);
    buf_free(&text);
}

static void print_rows(const struct column *columns, const json_t *objects, bool has_heads)
{
    struct table table;
    unsigned     right = 0;
    int          count = 0;

    for (; columns[count].head; count++)
        right |= (unsigned)(columns[count].put == cell_number) << count;
    table_init(&table, count, right);
    for (int c = 0; has_heads && c < count; c++)
        table_add(&table, "%s", columns[c].head);
    for (size_t i = 0; i < json_array_size(objects); i++)
        for (int c = 0; c < count; c++) {
            char *cell = cell_of(&columns[c], json_array_get(objects, i));

            table_add(&table, "%s", *cell ? cell : "-");
            free(cell);
        }
    print_table(&table);
}

void listing_table(const struct column *columns, const json_t *objects) { print_rows(columns, objects, true); }

void listing_fields(const struct column *columns, const json_t *object)
{
    struct table table;

    table_init(&table, 2, 0);
    for (; columns->head; columns++) {
        char *cell = cell_of(columns, object);

        if (*cell) {
            table_add(&table, "%s", columns->head);
            table_add(&table, "%s", cell);
        }
        free(cell);
    }
    print_table(&table);
}

/* ---- requests ---- */

/* count 0: the list has no pages. after "": from its start. */
static enum outcome get_page(struct cli *cli, const char *path, int64_t count, const char *after, json_t **page)
{
    struct transfer t;

    transfer_init(&t, "GET", "%s", path);
    if (count) {
        query_put(&t.path, "limit", "");
        buf_int(&t.path, count < PAGE_MAX ? count : PAGE_MAX);
    }
    if (*after)
        query_put(&t.path, "after", after);
    query_text(&t.path);
    return call_json(cli, &t, page);
}

static void print_page(struct cli *cli, const struct listing *list, json_t *objects, bool is_first)
{
    if (cli->is_json) {
        for (size_t i = 0; i < json_array_size(objects); i++)
            print_json(json_array_get(objects, i));
        return;
    }
    if (list->complete)
        list->complete(cli, objects);
    print_rows(list->columns, objects, is_first);
}

enum outcome listing_print(struct cli *cli, const struct listing *list, const char *path)
{
    int64_t      left = list->limit;
    json_t      *page = NULL, *next;
    enum outcome o;

    do { /* a page may be short or empty although later ones are not */
        json_t *objects;

        o = get_page(cli, path, left, text_of(page, "next"), &next);
        objects = json_object_get(next, list->member);
        if (!o)
            print_page(cli, list, objects, !page);
        left -= (int64_t)json_array_size(objects);
        json_decref(page);
        page = next;
    } while (left > 0 && *text_of(page, "next") && !ferror(stdout));
    if (left <= 0 && *text_of(page, "next"))
        complain("stopped at the limit of %lld; a higher --limit lists older %s", (long long)list->limit, list->member);
    json_decref(page);
    return o;
}

enum outcome listing_show(struct cli *cli, const char *path,
                          void (*view)(const struct line *line, const json_t *answer))
{
    json_t      *answer;
    enum outcome o = get_page(cli, path, 0, "", &answer);

    if (!o && cli->is_json)
        print_json(answer);
    else if (!o)
        view(&cli->line, answer);
    json_decref(answer);
    return o;
}
