/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.c - formats the usage that the store sums up. A key that sees only its own jobs gets only its account. */
#include "api/fleet/accounts.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/store/tally.h"

#define MONTH_LEN 7
#define DAY_LEN 10

static const struct {
    const char *field;
    enum metric metric;
    int         per_unit;
    int         decimals;
} uses[USE_COUNT] = {
    [USE_CPU_US] = {"cpu_seconds", METRIC_OWNER_CPU, 1000000, 6},
    [USE_JOBS] = {"jobs", METRIC_OWNER_JOBS, 1, 0},
    [USE_INPUT_BYTES] = {"input_bytes", METRIC_OWNER_INPUT, 1, 0},
    [USE_RESULT_BYTES] = {"result_bytes", METRIC_OWNER_RESULT, 1, 0},
    [USE_SLOT_MS] = {"slot_seconds", METRIC_OWNER_SLOTS, 1000, 3},
};

static double amount_of(const json_t *sums, size_t use)
{
    return json_number_value(json_array_get(sums, use)) / uses[use].per_unit;
}

static int compare_names(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

/* Appends {NAME: sums, ..} as an array sorted by name. Each row has its name in `field`. */
static void put_rows(json_t *rows, const char *field, struct buf *out)
{
    const char **names = xcalloc(json_object_size(rows) + 1, sizeof *names);
    size_t       count = 0;

    for (void *at = json_object_iter(rows); at; at = json_object_iter_next(rows, at))
        names[count++] = json_object_iter_key(at);
    qsort(names, count, sizeof *names, compare_names);
    buf_text(out, "[");
    for (size_t i = 0; i < count; i++) {
        const json_t *sums = json_object_get(rows, names[i]);

        buf_printf(out, "%s{\"%s\":", i ? ",\n" : "", field);
        buf_json(out, names[i]);
        for (size_t use = 0; use < USE_COUNT && use < json_array_size(sums); use++)
            buf_printf(out, ",\"%s\":%.*f", uses[use].field, uses[use].decimals, amount_of(sums, use));
        buf_text(out, "}");
    }
    buf_text(out, "]");
    free(names);
}

/* Returns the sender whose account is requested; NULL: all senders. */
static const char *sender_filter(const struct request *r)
{
    const char *only = access_sole_sender(request_caller(r));

    return only ? only : request_query(r, "sender");
}

static void on_accounts(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    const char     *period = request_state(r);
    struct buf      body = {0};
    json_t         *all;

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    all = json_loadb(reply->data, reply->data_len, 0, NULL);
    buf_printf(&body, "{\"period\":\"%s\",\"accounts\":", period);
    put_rows(json_object_get(all, "owners"), "sender", &body);
    if (sender_filter(r) && strlen(period) == MONTH_LEN) {
        buf_text(&body, ",\"days\":");
        put_rows(json_object_get(all, "days"), "day", &body);
    }
    buf_text(&body, "}\n");
    json_decref(all);
    request_answer(r, 200, "application/json", &body);
}

static enum err read_period(const char *text, char out[static WALL_TEXT_BYTES], struct fault *why)
{
    size_t len = text ? strlen(text) : MONTH_LEN;
    char   start[] = "YYYY-MM-01T00:00:00Z";
    bool   is_valid = len == MONTH_LEN || len == DAY_LEN;

    if (text && is_valid)
        memcpy(start, text, len); /* NOLINT(bugprone-not-null-terminated-result): the rest of start follows */
    wall_format(text ? wall_parse(start) : wall_ms(), out);
    if (text && (!is_valid || strncmp(out, text, len) != 0))
        return fault_set(why, ERR_PARAM,
                         "period must be a month such as 2027-01 or a day such as 2027-01-31, not '%.40s'", text);
    out[len] = 0;
    return ERR_OK;
}

static void accounts_end(struct request *r)
{
    const char  *sender = request_query(r, "sender"), *filter = sender_filter(r);
    char         period[WALL_TEXT_BYTES];
    struct fault why;
    enum err     e = query_only(r, &why);

    if (!e)
        e = read_period(request_query(r, "period"), period, &why);
    if (!e && sender)
        e = job_option_check(JOB_OPTION_sender, sender, &why);
    if (!e && sender && strcmp(sender, filter) != 0)
        e = fault_set(&why, ERR_NOT_ALLOWED, "this key sees only the account of '%s'", filter);
    if (e) {
        request_fail_why(r, &why);
        return;
    }
    request_set_state(r, xstrdup(period));
    store_accounts(store_held(request_gateway(r)->store), period, filter ? filter : "", on_accounts, r);
}

static void accounts_gone(struct request *r) { free(request_state(r)); }

const struct handler accounts_handler = {NULL, NULL, accounts_end, accounts_gone};

void accounts_put_metrics(const struct store_reply *reply, struct buf *out)
{
    json_t         *all = json_loadb(reply->data, reply->data_len, 0, NULL), *senders = json_object_get(all, "owners");
    struct metrics *m = metrics_new(); /* a private set, so that the next scraper does not see these senders */

    for (void *at = json_object_iter(senders); at; at = json_object_iter_next(senders, at)) {
        struct buf labels = {0};

        buf_text(&labels, "sender=\"");
        for (const char *c = json_object_iter_key(at); *c; c++)
            buf_printf(&labels, "%s%c", strchr("\"\\\n", *c) ? "\\" : "", *c == '\n' ? 'n' : *c);
        buf_printf(&labels, "\"");
        for (size_t use = 0; use < USE_COUNT; use++)
            series_set(metrics_series(m, uses[use].metric, labels.data), amount_of(json_object_iter_value(at), use));
        buf_free(&labels);
    }
    metrics_render(m, out);
    metrics_free(m);
    json_decref(all);
}
