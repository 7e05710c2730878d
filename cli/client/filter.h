/* SPDX-License-Identifier: Apache-2.0 */
/* filter.h - the options that select jobs, shared by `ls` and the bulk operations. */
#ifndef MILLRACE_CLI_FILTER_H
#define MILLRACE_CLI_FILTER_H

#include "cli/cli.h"
#include "common/buf.h"

/* The first rows of a verb's option table. The verb's own options start at FILTER_COUNT. */
enum {
    FILTER_STATE,
    FILTER_KIND,
    FILTER_POOL,
    FILTER_GROUP,
    FILTER_LABEL,
    FILTER_SENDER,
    FILTER_CODE,
    FILTER_ERROR,
    FILTER_CAUSE,
    FILTER_RAISED,
    FILTER_SINCE,
    FILTER_BEFORE,
    FILTER_COUNT
};

/* clang-format off */
#define FILTER_ROWS \
    [FILTER_STATE] = {"state", 's', OPTION_TEXT, "STATE", "only jobs in this state", 0, 0, \
                      "pending in-progress retrying completed failed cancelled"}, \
    [FILTER_KIND] = {"kind", 'k', OPTION_TEXT, "KIND", "only jobs of this kind", 0, 0, NULL}, \
    [FILTER_POOL] = {"pool", 0, OPTION_TEXT, "NAME", "only jobs that are in this pool, or ended there", 0, 0, NULL}, \
    [FILTER_GROUP] = {"group", 'g', OPTION_TEXT, "GROUP", "only members of this group: its name or id", 0, 0, NULL}, \
    [FILTER_LABEL] = {"label", 0, OPTION_TEXT, "TEXT", "only jobs with this label", 0, 0, NULL}, \
    [FILTER_SENDER] = {"sender", 0, OPTION_TEXT, "NAME", "only jobs sent with the key of this name", 0, 0, NULL}, \
    [FILTER_CODE] = {"code", 0, OPTION_TEXT, "CODE", "only jobs whose error has this code", 0, 0, NULL}, \
    [FILTER_ERROR] = {"error", 0, OPTION_TEXT, "TEXT", "only jobs whose error contains this text", 0, 0, NULL}, \
    [FILTER_CAUSE] = {"cause", 0, OPTION_TEXT, "TEXT", "only jobs with exactly this cause, as `counts` shows it", \
                      0, 0, NULL}, \
    [FILTER_RAISED] = {"raised", 0, OPTION_FLAG, NULL, "only jobs in which a Python call raised an exception", \
                       0, 0, NULL}, \
    [FILTER_SINCE] = {"since", 0, OPTION_TEXT, "TIME", \
                      "only jobs accepted then or later: 2026-12-31T23:59:59Z, or 1h for an hour ago", 0, 0, NULL}, \
    [FILTER_BEFORE] = {"before", 0, OPTION_TEXT, "TIME", "only jobs accepted before this time, or so long ago", \
                       0, 0, NULL}
/* clang-format on */

/* Appends the given filter options to the query string of path. Returns their number. */
int filter_put(const struct line *line, struct buf *path);

#endif
