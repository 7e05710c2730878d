/* SPDX-License-Identifier: Apache-2.0 */
/* query.c - reads query parameters strictly. */
#include "api/http/query.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/http/http.h"
#include "common/net/url.h"

#define PARAMS_TAKEN_MAX 32
#define DIGITS_MAX 18

bool query_id(const char *text, char out[JOB_ID_BYTES])
{
    bool is_id;

    snprintf(out, JOB_ID_BYTES, "%s", text);
    job_id_lower(out);
    is_id = strlen(text) == JOB_ID_BYTES - 1 && job_id_is_valid(out);
    if (!is_id)
        *out = 0;
    return is_id;
}

/* The parameters of the call; one without any has an empty list. */
static const struct call_param *params_of(const struct request *r)
{
    static const struct call_param none[] = {{0}};
    const struct call_param       *params = request_route(r)->params;

    return params ? params : none;
}

static const struct call_param *find_param(const struct request *r, const char *name)
{
    const struct call_param *p = params_of(r);

    while (p->name && strcmp(name, p->name) != 0)
        p++;
    assert(p->name);
    return p;
}

struct strict {
    const struct call_param *params;
    bool                     is_given[PARAMS_TAKEN_MAX];
};

static enum err refuse_unknown(const struct call_param *params, const char *given, struct fault *why)
{
    char   known[256] = "none";
    size_t len = 0;

    for (int i = 0; params[i].name && len < sizeof known; i++)
        len += (size_t)snprintf(known + len, sizeof known - len, "%s%s",
                                !i                   ? ""
                                : params[i + 1].name ? ", "
                                                     : " and ",
                                params[i].name);
    return fault_set(why, ERR_PARAM, "this call has no parameter '%.60s'; it takes %s", given, known);
}

static enum err take(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct strict *s = ctx;
    int            i = 0;

    (void)value;
    while (s->params[i].name && strcmp(name, s->params[i].name) != 0)
        i++;
    if (!s->params[i].name)
        return refuse_unknown(s->params, name, why);
    if (s->is_given[i] && !strstr(s->params[i].type, "[]"))
        return fault_set(why, ERR_PARAM, "the parameter %s is given twice", name);
    s->is_given[i] = true;
    return ERR_OK;
}

enum err query_only(struct request *r, struct fault *why)
{
    struct strict s = {.params = params_of(r)};

    return request_each_query(r, take, &s, why);
}

static enum err read_amount(struct request *r, const char *name, enum unit unit, int64_t *out, struct fault *why)
{
    const struct call_param *p = find_param(r, name);
    const char              *text = request_query(r, name);
    struct amount_text       wanted;

    *out = p->fallback;
    if (!text || (amount_read(text, unit, out) && *out >= p->least && *out <= p->most))
        return ERR_OK;
    wanted = amount_expected(unit, p->least, p->most);
    return fault_set(why, ERR_PARAM, "%s must be %s, not '%.40s'", name, wanted.text, text);
}

enum err query_number(struct request *r, const char *name, int64_t *out, struct fault *why)
{
    return read_amount(r, name, UNIT_COUNT, out, why);
}

enum err query_duration(struct request *r, const char *name, enum unit unit, int64_t *out, struct fault *why)
{
    return read_amount(r, name, unit, out, why);
}

enum err query_cursor(struct request *r, int64_t *after, char after_id[JOB_ID_BYTES], struct fault *why)
{
    const char *text = request_query(r, "after");
    size_t      digits = text ? strspn(text, "0123456789") : 0;

    *after = 0;
    *after_id = 0;
    if (!text)
        return ERR_OK;
    if (!digits || digits > DIGITS_MAX || text[digits] != '-' || !query_id(text + digits + 1, after_id))
        return fault_set(why, ERR_PARAM, "after is '%.60s'; it takes what an earlier answer has as next", text);
    *after = strtoll(text, NULL, 10);
    return ERR_OK;
}

void query_put_cursor(struct buf *out, bool has_more, int64_t after, const char *after_id)
{
    if (has_more)
        buf_printf(out, "\"%lld-%s\"", (long long)after, after_id);
    else
        buf_text(out, "null");
}

enum err query_range(struct request *r, const char *name, int64_t *from, int64_t *to, struct fault *why)
{
    int64_t     most = find_param(r, name)->most;
    const char *text = request_query(r, name);
    size_t      first = text ? strspn(text, "0123456789") : 0;
    size_t      second = first && text[first] == ':' ? strspn(text + first + 1, "0123456789") : 0;

    *from = *to = 0;
    if (!text)
        return ERR_OK;
    if (second && !text[first + 1 + second] && first <= DIGITS_MAX && second <= DIGITS_MAX) {
        *from = strtoll(text, NULL, 10);
        *to = strtoll(text + first + 1, NULL, 10);
        if (*from < *to && *to - *from <= most)
            return ERR_OK;
    }
    return fault_set(why, ERR_PARAM, "%s is '%.40s'; it takes FROM:TO, counted from 0, and at most %lld at a time",
                     name, text, (long long)most);
}

enum err request_copy_header(const struct request *r, const char *name, char *out, size_t size, struct fault *why)
{
    const char *value = request_header(r, name);

    if (!value)
        return ERR_OK;
    if (strlen(value) >= size)
        return fault_set(why, ERR_REQUEST, "the header %s has %zu bytes; at most %zu are allowed", name, strlen(value),
                         size - 1);
    for (const char *c = value; *c; c++)
        if (*c < 0x20 || *c > 0x7e)
            return fault_set(why, ERR_REQUEST, "the header %s takes printable ASCII only", name);
    memcpy(out, value, strlen(value) + 1);
    return ERR_OK;
}

enum err request_each_variable(const struct request *r, query_param_fn *fn, void *ctx, struct fault *why)
{
    const char *header = request_header(r, "Millrace-Set");
    char       *pairs, *rest;
    enum err    e = ERR_OK;

    if (!header)
        return fault_set(why, ERR_PARAM, "set=- needs the header Millrace-Set; if you sent it, a proxy has removed it");
    if (strstr(header, "%00"))
        return fault_set(why, ERR_PARAM, "Millrace-Set has a NUL, which no variable may have; the text %%00 is %%2500");
    rest = pairs = xstrdup(header);
    for (char *pair; !e && (pair = strsep(&rest, "&"));) {
        (void)url_unescape_text(pair);
        e = fn(ctx, "set", pair, why);
    }
    free(pairs);
    return e;
}
