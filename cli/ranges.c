/* SPDX-License-Identifier: Apache-2.0 */
/* ranges.c - parses ranges, and merges them in ascending order. */
#include "cli/ranges.h"

#include <stdlib.h>
#include <string.h>

#include "common/amount.h"

static bool skip(const char **at, char mark)
{
    if (**at != mark)
        return false;
    ++*at;
    return true;
}

/* Sets *padded_width to the digits of a number with leading zeros. */
static bool read_number(const char **at, int *padded_width, int64_t *number)
{
    size_t len = strspn(*at, "0123456789");

    if (len > 1 && **at == '0')
        *padded_width = (int)len;
    *number = strtoll(*at, NULL, 10); /* an overflow gives INT64_MAX */
    *at += len;
    return len && *number <= ARRAY_MAX;
}

static bool read_range(const char **at, struct ranges *r, int *padded_width)
{
    struct range range = {.step = 1};

    if (!read_number(at, padded_width, &range.from))
        return false;
    range.to = range.from;
    if (skip(at, '-') &&
        (!read_number(at, padded_width, &range.to) || (skip(at, ':') && !read_number(at, padded_width, &range.step))))
        return false;
    r->list = xrealloc(r->list, (r->count + 1) * sizeof *r->list);
    r->list[r->count++] = range;
    return range.from <= range.to && range.step;
}

enum err ranges_read(const char *text, struct ranges *out, struct fault *why)
{
    const char *at = text;
    bool        is_valid;
    int         padded_width = 0;

    *out = (struct ranges){0};
    do
        is_valid = read_range(&at, out, &padded_width);
    while (is_valid && skip(&at, ','));
    if (is_valid && *at == '%')
        return fault_set(why, ERR_PARAM,
                         "an array cannot limit how many of its jobs run at once; leave out %.20s. The fleet shares "
                         "its slots among the senders, and the operator can limit a key with slots=N",
                         at);
    if (!is_valid || *at)
        return fault_set(why, ERR_PARAM,
                         "'%.60s' is not a range such as 1-1000, 0-10:5 or 1,3,5; the largest number is %d", text,
                         ARRAY_MAX);
    if (padded_width)
        return fault_set(why, ERR_PARAM,
                         "{index} would lose the leading zeros of %.60s; leave them out, or use {1} in a sweep over a "
                         "list such as `::: $(seq -w %0*lld %lld %lld)`",
                         text, padded_width, (long long)out->list->from, (long long)out->list->step,
                         (long long)out->list->to);
    return ERR_OK;
}

void ranges_free(struct ranges *r) { free(r->list); }

bool ranges_next(const struct ranges *r, int64_t *from, int64_t *to)
{
    int64_t after = *to;

    *from = INT64_MAX;
    for (size_t i = 0; i < r->count; i++) {
        const struct range *one = &r->list[i];
        int64_t             next = after < one->from ? one->from : after + one->step - (after - one->from) % one->step;

        if (next <= one->to && next < *from) {
            *from = next;
            *to = one->step == 1 ? one->to : next;
        }
    }
    return *from != INT64_MAX;
}

int64_t ranges_size(const struct ranges *r)
{
    int64_t size = 0;

    for (int64_t from, to = -1; ranges_next(r, &from, &to);)
        size += to - from + 1;
    return size;
}
