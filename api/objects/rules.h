/* SPDX-License-Identifier: Apache-2.0 */
/* rules.h - the entries of MILLRACE_BUCKETS_FILE: which keys may read or write below which prefix. */
#ifndef MILLRACE_BUCKET_RULES_H
#define MILLRACE_BUCKET_RULES_H

#include <jansson.h>

#include "common/job/object.h"

enum bucket_access { BUCKET_READ, BUCKET_WRITE }; /* writing includes reading */

/* The texts are borrowed from the document. */
struct rule {
    size_t                number; /* in the file, from 1 */
    struct object_address prefix;
    enum bucket_access    access;
    const json_t         *keys; /* names of API keys; NULL: everyone */
    const char           *credentials, *region, *endpoint;
    const char           *encryption, *kms_key; /* "": none */
    struct client        *client;               /* for buckets.c */
};

struct rules {
    json_t      *document; /* owned */
    struct rule *all;      /* owned */
    size_t       count;
};

/* blob_bucket: the address of the blob store, which no entry may overlap, or "". ERR_CONFIG names the first
 * error; out then has the valid entries. Free it either way. */
enum err rules_read(const char *text, size_t len, const char *blob_bucket, struct rules *out,
                    struct fault *why) MUST_CHECK;
void     rules_free(struct rules *rules);

/* Returns the entry with the longest prefix that allows this, or NULL with ERR_BUCKET_UNLISTED in why. sender: the name
 * of a key, "" without, or NULL for the gateway itself. */
const struct rule *rules_find(const struct rules *rules, const char *sender, const struct object_address *address,
                              enum bucket_access access, struct fault *why);

#endif
