/* SPDX-License-Identifier: Apache-2.0 */
/* rules.c - reads the entries of the buckets file, and matches addresses against them. */
#include "api/objects/rules.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/member.h"
#include "common/str.h"

/* Whether the ".." segments of a path would lead above its start on a server that resolves them. S3 does not, but some
 * compatible servers and proxies do. */
static bool climbs_out(const char *path)
{
    int depth = 0;

    for (size_t len; *path && depth >= 0; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        if (len == 2 && starts_with(path, ".."))
            depth--;
        else if (len > 1 || (len == 1 && *path != '.'))
            depth++;
    }
    return depth < 0;
}

/* ---- reading ---- */

static enum err check_members(json_t *entry, struct fault *why)
{
    static const struct {
        const char *name;
        json_type   type;
        bool        is_required;
    } members[] = {{"prefix", JSON_STRING, true},      {"access", JSON_STRING, true},
                   {"credentials", JSON_STRING, true}, {"region", JSON_STRING, true},
                   {"keys", JSON_ARRAY, false},        {"endpoint", JSON_STRING, false},
                   {"encryption", JSON_STRING, false}, {"kms_key", JSON_STRING, false}};
    const size_t count = sizeof members / sizeof *members;

    if (!json_is_object(entry))
        return fault_set(why, ERR_CONFIG, "it is not a JSON object");
    for (void *at = json_object_iter(entry); at; at = json_object_iter_next(entry, at)) {
        size_t i = 0;

        while (i < count && strcmp(members[i].name, json_object_iter_key(at)) != 0)
            i++;
        if (i == count)
            return fault_set(why, ERR_CONFIG,
                             "unknown member '%.60s'; use prefix, access, credentials, region, keys, endpoint, "
                             "encryption and kms_key",
                             json_object_iter_key(at));
    }
    for (size_t i = 0; i < count; i++) {
        const json_t *value = json_object_get(entry, members[i].name);

        if (!value && members[i].is_required)
            return fault_set(why, ERR_CONFIG, "\"%s\" is missing", members[i].name);
        if (value && json_typeof(value) != members[i].type)
            return fault_set(why, ERR_CONFIG, "\"%s\" must be %s", members[i].name,
                             members[i].type == JSON_ARRAY ? "a list of names" : "a text");
    }
    return ERR_OK;
}

static enum err read_prefix(const char *text, struct object_address *out, struct fault *why)
{
    if (object_read_prefix(text, out, why))
        return ERR_CONFIG;
    if (*out->key && out->key[strlen(out->key) - 1] != '/')
        return fault_set(why, ERR_CONFIG, "the prefix %.200s must end with a slash", text);
    if (starts_with(out->key, "../") || strstr(out->key, "/../"))
        return fault_set(why, ERR_CONFIG, "the prefix %.200s must not contain ..", text);
    return ERR_OK;
}

/* Both texts become the values of headers. */
static enum err read_encryption(const json_t *entry, struct rule *out, struct fault *why)
{
    const char *algorithm = text_of(entry, "encryption"), *key = text_of(entry, "kms_key");
    bool        uses_kms = strcmp(algorithm, "aws:kms") == 0 || strcmp(algorithm, "aws:kms:dsse") == 0;

    if (*algorithm && !uses_kms && strcmp(algorithm, "AES256") != 0)
        return fault_set(why, ERR_CONFIG, "\"encryption\" must be AES256, aws:kms or aws:kms:dsse, not '%.40s'",
                         algorithm);
    if (*key && !uses_kms)
        return fault_set(why, ERR_CONFIG, "\"kms_key\" needs \"encryption\": \"aws:kms\"");
    for (const char *c = key; *c; c++)
        if (!isgraph((unsigned char)*c))
            return fault_set(why, ERR_CONFIG, "\"kms_key\" must be the ARN or id of a key, without blanks");
    out->encryption = algorithm;
    out->kms_key = key;
    return ERR_OK;
}

static enum err read_rule(json_t *entry, struct rule *out, struct fault *why)
{
    const char *access = text_of(entry, "access");

    if (check_members(entry, why) || read_prefix(text_of(entry, "prefix"), &out->prefix, why))
        return ERR_CONFIG;
    if (strcmp(access, "read") != 0 && strcmp(access, "write") != 0)
        return fault_set(why, ERR_CONFIG, "\"access\" must be read or write, not '%.40s'", access);
    out->access = strcmp(access, "write") == 0 ? BUCKET_WRITE : BUCKET_READ;
    out->keys = json_object_get(entry, "keys");
    for (size_t i = 0; i < json_array_size(out->keys); i++)
        if (!json_string_length(json_array_get(out->keys, i)))
            return fault_set(why, ERR_CONFIG, "\"keys\" must be a list of the names of API keys");
    out->credentials = text_of(entry, "credentials");
    if (out->access == BUCKET_WRITE && strcmp(out->credentials, "none") == 0)
        return fault_set(why, ERR_CONFIG, "writing needs credentials; with none, \"access\" must be read");
    out->region = text_of(entry, "region");
    out->endpoint = text_of(entry, "endpoint");
    return read_encryption(entry, out, why);
}

/* Endpoints are not compared, because one server may have several names. */
static enum err check_overlap(const struct rule *rule, const char *blob_bucket, struct fault *why)
{
    struct object_address store;
    struct buf            folder = {0};
    bool                  overlaps;

    if (object_read_prefix(blob_bucket, &store, NULL) || strcmp(store.bucket, rule->prefix.bucket) != 0)
        return ERR_OK;
    buf_printf(&folder, "%s%s", store.key, *store.key && store.key[strlen(store.key) - 1] != '/' ? "/" : "");
    overlaps = starts_with(folder.data, rule->prefix.key) || starts_with(rule->prefix.key, folder.data);
    buf_free(&folder);
    if (overlaps)
        return fault_set(why, ERR_CONFIG,
                         "its prefix overlaps MILLRACE_BLOB_BUCKET, %.200s, which holds the data of all senders; give "
                         "the two separate prefixes",
                         blob_bucket);
    return ERR_OK;
}

enum err rules_read(const char *text, size_t len, const char *blob_bucket, struct rules *out, struct fault *why)
{
    json_error_t error;
    struct fault inner;
    enum err     e = ERR_OK;

    *out = (struct rules){.document = json_loadb(text, len, JSON_REJECT_DUPLICATES, &error)};
    if (!out->document)
        return fault_set(why, ERR_CONFIG, "line %d: %s", error.line, error.text);
    if (!json_is_array(out->document))
        return fault_set(why, ERR_CONFIG, "it must be a JSON list of entries; put [ and ] around them");
    out->all = xcalloc(json_array_size(out->document) + 1, sizeof *out->all);
    for (size_t i = 0; i < json_array_size(out->document); i++) {
        struct rule rule = {.number = i + 1};

        if (!read_rule(json_array_get(out->document, i), &rule, &inner) && !check_overlap(&rule, blob_bucket, &inner))
            out->all[out->count++] = rule;
        else if (!e)
            e = fault_set(why, ERR_CONFIG, "entry %zu: %s", rule.number, inner.detail);
    }
    return e;
}

void rules_free(struct rules *rules)
{
    json_decref(rules->document);
    free(rules->all);
    *rules = (struct rules){0};
}

/* ---- matching ---- */

static bool is_for(const struct rule *rule, const char *sender)
{
    for (size_t i = 0; sender && i < json_array_size(rule->keys); i++)
        if (strcmp(json_string_value(json_array_get(rule->keys, i)), sender) == 0)
            return true;
    return !rule->keys || !sender;
}

const struct rule *rules_find(const struct rules *rules, const char *sender, const struct object_address *address,
                              enum bucket_access access, struct fault *why)
{
    const struct rule *best = NULL;
    const char        *reason = "";

    for (const struct rule *r = rules->all; r < rules->all + rules->count; r++) {
        size_t len = strlen(r->prefix.key);

        if (strcmp(r->prefix.bucket, address->bucket) != 0 || !starts_with(address->key, r->prefix.key) ||
            r->access < access || !is_for(r, sender))
            continue;
        if (climbs_out(address->key + len))
            reason = ", because its .. segments lead out of the allowed prefix";
        else if (!best || len > strlen(best->prefix.key))
            best = r;
    }
    if (!best)
        fault_set(
            why, ERR_BUCKET_UNLISTED,
            "no entry of MILLRACE_BUCKETS_FILE lets %s%.128s %s s3://%s/%.500s%s; the fleet's operator can add one",
            sender && *sender ? "the key " : "you", sender ? sender : "", access == BUCKET_WRITE ? "write" : "read",
            address->bucket, address->key, reason);
    return best;
}
