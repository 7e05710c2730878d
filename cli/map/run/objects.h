/* SPDX-License-Identifier: Apache-2.0 */
/* objects.h - lists a prefix of a bucket through the gateway. Each function prints its error.
 *
 * A prefix is in the form of map/core/prefix.h. */
#ifndef MILLRACE_CLI_MAP_OBJECTS_H
#define MILLRACE_CLI_MAP_OBJECTS_H

#include "cli/client/http.h"
#include "cli/map/core/prefix.h"

/* Checks that the fleet can list the prefix for this key, and with must_write that the key may write there. */
enum outcome objects_check(struct http *http, const char *prefix, bool must_write);

/* Calls each for every object below the prefix. Only one page is in memory at a time. */
enum outcome objects_list(struct http *http, const char *prefix, void (*each)(void *ctx, const struct listed *object),
                          void *ctx);

#endif
