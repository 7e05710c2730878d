/* SPDX-License-Identifier: Apache-2.0 */
/* record_json.h - a record as clients see it: RFC 3339 times, what is absent is left out. */
#ifndef MILLRACE_REPLY_RECORD_JSON_H
#define MILLRACE_REPLY_RECORD_JSON_H

#include "api/gateway.h"

/* Appends the record as clients see it. prefix: of its links (request_prefix). */
void record_to_json(const struct gateway *gw, const char *prefix, const struct record *record, struct buf *out);

/* The same of several, as an array; one that has expired: {"id","state":"expired"}. */
void records_to_json(const struct request *r, const struct record *records, size_t count, struct buf *out);

#endif
