/* SPDX-License-Identifier: Apache-2.0 */
/* target.h - splits the query of a request's target into its parameters.
 *
 * libmicrohttpd would spend 64 bytes of the connection's fixed memory on each parameter, and close the connection at a
 * few hundred. Here a query costs about its own length, and only while its request lives. The rules are those of the
 * library: '+' is a blank, a parameter may lack '=', and a last '&' begins none. */
#ifndef MILLRACE_HTTP_TARGET_H
#define MILLRACE_HTTP_TARGET_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

struct target_param {
    const char *name, *value; /* borrowed from the list. value NULL: there was no '=' */
    bool        has_nul;      /* the value had an escaped NUL, which stays the text %00 */
};

/* Appends the parameters of target to list, unescaped, and ends target after its '?'. */
void target_take_query(char *target, struct buf *list);

/* Reads the parameter at *at, which is 0 for the first, and moves *at to the next. False at the end. */
bool target_next_param(const struct buf *list, size_t *at, struct target_param *out);

#endif
