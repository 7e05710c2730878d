/* SPDX-License-Identifier: Apache-2.0 */
/* states.c - the state of each job of a group, or of each tile of a product, as one letter.
 *
 * A group is read in chunks, so that Redis is never blocked for long: first its live jobs, then its ended ones. A job
 * that ends meanwhile appears twice, and the later reading counts. */
#include "api/groups/states.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/group_json.h"

#define CELLS_MAX 100000 /* per group; 6 MB while they are sorted */
#define CHUNK 1000       /* jobs per store call: about 1 ms of Redis' time */

struct cell {
    char     id[STORE_CELL_BYTES - 1]; /* submit time, then id: the sort key */
    char     letter;
    uint32_t number; /* in the order of reading */
};

struct states {
    struct request    *request;
    enum store_members part;
    int64_t            from, to; /* the range of jobs whose ids are returned */
    struct cell       *cells;    /* owned */
    size_t             count, capacity;
};

/* Of two cells of the same job, the later reading sorts first. */
static int compare_cells(const void *a, const void *b)
{
    const struct cell *one = a, *other = b;
    int                order = memcmp(one->id, other->id, sizeof one->id);

    return order ? order : one->number < other->number ? 1 : -1;
}

static void sort_unique(struct states *s)
{
    size_t kept = 0;

    if (s->count)
        qsort(s->cells, s->count, sizeof *s->cells, compare_cells);
    for (size_t i = 0; i < s->count; i++)
        if (!kept || memcmp(s->cells[kept - 1].id, s->cells[i].id, sizeof s->cells->id) != 0)
            s->cells[kept++] = s->cells[i];
    s->count = kept;
}

static void add_cells(struct states *s, const char *data, size_t count)
{
    if (s->count + count > s->capacity) {
        s->capacity = 2 * (s->count + count);
        s->cells = xrealloc(s->cells, s->capacity * sizeof *s->cells);
    }
    for (size_t i = 0; i < count; i++, data += STORE_CELL_BYTES) {
        struct cell *c = &s->cells[s->count];

        memcpy(c->id, data, sizeof c->id);
        c->letter = data[sizeof c->id];
        c->number = (uint32_t)s->count++;
    }
}

static void answer_group_states(struct states *s, const struct store_group *group)
{
    struct buf body = {0};
    char      *letters;
    int64_t    left_out;

    sort_unique(s);
    left_out = group->accepted - (int64_t)s->count;
    buf_printf(&body, "{\"id\":\"%s\",\"state\":\"%s\",\"states\":\"", request_segment(s->request),
               group_state_name(group));
    letters = buf_reserve(&body, s->count);
    for (size_t i = 0; i < s->count; i++)
        letters[i] = s->cells[i].letter;
    body.len += s->count;
    buf_printf(&body, "\",\"left_out\":%lld", (long long)(left_out > 0 ? left_out : 0));
    if (s->to)
        buf_text(&body, ",\"ids\":[");
    for (int64_t i = s->from; i < s->to && i < (int64_t)s->count; i++)
        buf_printf(&body, "%s\"%.*s\"", i > s->from ? "," : "", JOB_ID_BYTES - 1, s->cells[i].id + STORE_TIME_DIGITS);
    buf_text(&body, s->to ? "]}\n" : "}\n");
    request_answer(s->request, 200, "application/json", &body);
}

static void on_chunk(void *ctx, const struct store_reply *reply)
{
    struct states  *s = ctx;
    struct request *r = s->request;
    struct store   *store = request_gateway(r)->store;

    if (reply->answer == STORE_OK) {
        add_cells(s, reply->data, reply->data_len / STORE_CELL_BYTES);
        if (s->count < CELLS_MAX && (*reply->last_id || s->part == STORE_LIVE)) {
            s->part = *reply->last_id ? s->part : STORE_ENDS;
            store_group_states(store_held(store), request_segment(r), s->part, *reply->last_id ? reply->last_id : "0",
                               CHUNK, on_chunk, s);
            return;
        }
        answer_group_states(s, reply->group);
    } else if (reply->answer == STORE_GONE) {
        answer_no_group(r, request_segment(r));
    } else {
        answer_store_error(r, reply->answer);
    }
    free(s->cells);
    free(s);
}

static void group_states_end(struct request *r)
{
    const char   *id = request_segment(r);
    struct states s = {.request = r, .part = STORE_LIVE};
    struct fault  why;

    if (query_only(r, &why) || query_range(r, "ids", &s.from, &s.to, &why))
        request_fail_why(r, &why);
    else
        store_group_states(store_held(request_gateway(r)->store), id, STORE_LIVE, "0", CHUNK, on_chunk,
                           xmemdup(&s, sizeof s));
}

static void put_grid(const struct record *record, struct buf *out)
{
    int      kind = kind_find(record->kind);
    uint64_t rows, cols;

    if (kind >= 0 && kinds[kind]->grid && *record->layout && kinds[kind]->grid(record->layout, &rows, &cols))
        buf_printf(out, ",\"grid\":[%llu,%llu]", (unsigned long long)rows, (unsigned long long)cols);
}

static void on_tiles(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};

    if (reply->answer != STORE_OK) {
        answer_job_error(r, reply->answer);
        return;
    }
    buf_printf(&body, "{\"id\":\"%s\",\"state\":\"%s\",\"states\":\"", reply->record->id,
               job_state_name(reply->record->state));
    buf_append(&body, reply->data, reply->data_len);
    buf_text(&body, "\"");
    put_grid(reply->record, &body);
    if (request_query(r, "ids"))
        buf_text(&body, ",\"ids\":[");
    for (size_t i = 0; i < reply->item_count; i++)
        buf_printf(&body, "%s\"%s\"", i ? "," : "", reply->items[i].id);
    buf_text(&body, request_query(r, "ids") ? "]}\n" : "}\n");
    request_answer(r, 200, "application/json", &body);
}

static void job_states_end(struct request *r)
{
    const char  *id = request_job_id(r);
    int64_t      from, to;
    struct fault why;

    if (!id)
        return;
    if (query_only(r, &why) || query_range(r, "ids", &from, &to, &why))
        request_fail_why(r, &why);
    else
        store_tile_states(store_held(request_gateway(r)->store), id, from, to, on_tiles, r);
}

const struct handler group_states_handler = {NULL, NULL, group_states_end, NULL};
const struct handler job_states_handler = {NULL, NULL, job_states_end, NULL};
