/* SPDX-License-Identifier: Apache-2.0 */
/* restarts.h - names the runs in place that started more than once, whose side effects may have been repeated. */
#ifndef MILLRACE_CLI_RESTARTS_H
#define MILLRACE_CLI_RESTARTS_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"

struct restarts {
    int64_t    count;
    json_t    *ids; /* of those runs, as the names of an object */
    struct buf names;
    bool       has_in_place; /* any job was in place */
};

/* job: a record, or an item of a group's results. */
void restarts_add(struct restarts *r, const json_t *job);

/* Prints the warning, if any, and forgets those runs. group: a name or id for `millrace results`, or NULL. */
void restarts_end(struct restarts *r, const char *group);

#endif
