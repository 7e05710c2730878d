/* SPDX-License-Identifier: Apache-2.0 */
/* filter.c - turns filter options into query parameters. */
#include "cli/client/filter.h"

#include <ctype.h>
#include <string.h>

#include "cli/query.h"
#include "common/amount.h"
#include "common/clock.h"

/* Turns a duration into the time so long ago, and leaves any other text to the gateway. A duration needs its unit:
 * `forget --before 2026` must not mean 2026 seconds. */
static const char *time_of(const char *text, char time[WALL_TEXT_BYTES])
{
    int64_t ago_ms;

    if (!*text || !isalpha((unsigned char)text[strlen(text) - 1]) || !amount_read(text, UNIT_MS, &ago_ms))
        return text;
    wall_format(wall_ms() - ago_ms, time);
    return time;
}

int filter_put(const struct line *line, struct buf *path)
{
    int count = 0;

    for (int i = 0; i < FILTER_COUNT; i++) {
        const struct option *row = &line->verb->options[i];
        const char          *value = line_text(line, i, NULL);
        char                 time[WALL_TEXT_BYTES];

        if (!value)
            continue;
        if (i == FILTER_SINCE || i == FILTER_BEFORE)
            value = time_of(value, time);
        query_put(path, row->name, row->type == OPTION_FLAG ? "1" : value);
        count++;
    }
    return count;
}
