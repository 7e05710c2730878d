/* SPDX-License-Identifier: Apache-2.0 */
/* filter.c - turns filter options into query parameters. */
#include "cli/client/filter.h"

#include "cli/query.h"

int filter_put(const struct line *line, struct buf *path)
{
    int count = 0;

    for (int i = 0; i < FILTER_COUNT; i++)
        if (line_has(line, i)) {
            query_put(path, line->verb->options[i].name, line_text(line, i, NULL));
            count++;
        }
    return count;
}
