/* SPDX-License-Identifier: Apache-2.0 */
/* input_objects.c - reads and writes the option input_versions. */
#include "common/job/input_objects.h"

#include <stdio.h>
#include <string.h>

#include "common/member.h"

static const char *const names[INPUT_OBJECTS_MAX] = {
    "object.0", "object.1", "object.2",  "object.3",  "object.4",  "object.5",  "object.6",  "object.7",
    "object.8", "object.9", "object.10", "object.11", "object.12", "object.13", "object.14", "object.15"};

const char *input_object_name(int index) { return names[index]; }

int input_object_index(const char *name)
{
    for (int i = 0; i < INPUT_OBJECTS_MAX; i++)
        if (strcmp(name, names[i]) == 0)
            return i;
    return -1;
}

static bool read_version(json_t *value, struct object_version *out)
{
    json_int_t  size;
    const char *etag, *id = "";

    if (json_unpack(value, "{s:I, s:s, s?s}", "size", &size, "etag", &etag, "version", &id) || size < 0 ||
        strlen(etag) >= sizeof out->etag || strlen(id) >= sizeof out->id)
        return false;
    out->size = size;
    snprintf(out->etag, sizeof out->etag, "%s", etag);
    snprintf(out->id, sizeof out->id, "%s", id);
    snprintf(out->encoding, sizeof out->encoding, "%s", text_of(value, "encoding"));
    return true;
}

static bool read_member(const char *address, json_t *value, struct input_objects *out)
{
    struct object_address parsed;
    int                   i = out->count++;

    if (object_read_address(address, &parsed, NULL))
        return false;
    snprintf(out->addresses[i], sizeof out->addresses[i], "%s", address);
    if (i == 0)
        out->is_pinned = !json_is_null(value);
    return out->is_pinned ? read_version(value, &out->versions[i]) : json_is_null(value);
}

bool input_objects_read(const char *text, struct input_objects *out)
{
    json_t *doc;
    bool    is_valid;

    out->count = 0;
    out->is_pinned = false;
    if (!text)
        return true;
    doc = json_loads(text, JSON_REJECT_DUPLICATES, NULL);
    is_valid = json_object_size(doc) > 0 && json_object_size(doc) <= INPUT_OBJECTS_MAX;
    for (void *at = json_object_iter(doc); at && is_valid; at = json_object_iter_next(doc, at))
        is_valid = read_member(json_object_iter_key(at), json_object_iter_value(at), out);
    json_decref(doc);
    return is_valid;
}

json_t *object_version_to_json(const struct object_version *version, json_t *into)
{
    json_object_set_new(into, "size", json_integer(version->size));
    json_object_set_new(into, "etag", json_string(version->etag));
    if (*version->id)
        json_object_set_new(into, "version", json_string(version->id));
    if (*version->encoding)
        json_object_set_new(into, "encoding", json_string(version->encoding));
    return into;
}

char *input_objects_write(const struct input_objects *objects)
{
    json_t *doc = json_object();
    char   *text;

    for (int i = 0; i < objects->count; i++)
        json_object_set_new(doc, objects->addresses[i],
                            objects->is_pinned ? object_version_to_json(&objects->versions[i], json_object())
                                               : json_null());
    text = json_dumps(doc, JSON_COMPACT);
    json_decref(doc);
    return text;
}
