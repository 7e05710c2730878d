/* SPDX-License-Identifier: Apache-2.0 */
/* data.c - parses the parameter `data`, and ties its values to the blobs and objects of a job. */
#include "kinds/command/spec/data.h"

#include <limits.h>
#include <string.h>

#include "common/job/blobname.h"

#define ID_DIGITS 64

static bool is_plain_path(const char *path, int len)
{
    for (int start = 0, end = 0; end <= len; end++) {
        if (end < len && path[end] != '/')
            continue;
        if (end - start > NAME_MAX || (end - start <= 2 && strncmp(path + start, "..", (size_t)(end - start)) == 0))
            return false; /* the second covers "" and "." */
        start = end + 1;
    }
    return true;
}

enum err data_parse(const char *value, struct data_source *out, struct fault *why)
{
    const char *equals = object_has_scheme(value) ? NULL : strstr(value, "=" OBJECT_SCHEME);
    const char *address = equals ? equals + 1 : value;

    *out = (struct data_source){0};
    if (strlen(value) == ID_DIGITS && strspn(value, "0123456789abcdef") == ID_DIGITS) {
        out->id = value;
        return ERR_OK;
    }
    if (!object_has_scheme(address))
        return fault_set(why, ERR_PARAM,
                         "data must be an id returned by PUT /data, or [PATH=]s3://BUCKET/KEY, not '%.80s'", value);
    if (object_read_address(address, &(struct object_address){0}, why))
        return why->err;
    out->address = address;
    out->path = equals ? value : strrchr(value, '/') + 1;
    out->path_len = equals ? (int)(equals - value) : (int)strlen(out->path);
    if (is_plain_path(out->path, out->path_len))
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "data '%.200s' needs a relative path without . and .., and with names of at most %d bytes: write "
                     "PATH=s3://BUCKET/KEY",
                     value, NAME_MAX);
}

/* True if both have one path, or the path of one is a folder of the other. */
static bool objects_collide(const struct data_source *a, const struct data_source *b)
{
    const struct data_source *longer = a->path_len > b->path_len ? a : b;
    int                       len = (longer == a ? b : a)->path_len;

    if (!a->address || !b->address || strncmp(a->path, b->path, (size_t)len) != 0)
        return false;
    return len == longer->path_len ? strcmp(a->address, b->address) != 0 : longer->path[len] == '/';
}

static enum err refuse_count(struct fault *why)
{
    return fault_set(why, ERR_PARAM,
                     "a job has at most %d blobs, each data among them; put many files into one archive",
                     INPUT_BLOBS_MAX);
}

enum err data_parse_all(const struct args *args, struct data_sources *out, struct fault *why)
{
    const char *value;

    out->count = 0;
    for (size_t at = 0; (value = args_next(args, "data", &at)); out->count++) {
        struct data_source *source = out->items + out->count;

        if (out->count == INPUT_BLOBS_MAX)
            return refuse_count(why);
        if (data_parse(value, source, why))
            return why->err;
        for (const struct data_source *earlier = out->items; earlier < source; earlier++)
            if (objects_collide(earlier, source))
                return fault_set(why, ERR_PARAM,
                                 "%.150s and %.150s need the same path; give one another with PATH=s3://BUCKET/KEY",
                                 earlier->address, source->address);
    }
    return ERR_OK;
}

static enum err refer_object(const char *address, json_t *blobs, struct taken *input, struct fault *why)
{
    for (int i = 0; i < INPUT_OBJECTS_MAX; i++) {
        if (!input->objects[i])
            input->objects[i] = xstrdup(address);
        if (strcmp(input->objects[i], address) == 0) {
            json_array_append_new(blobs, json_string(input_object_name(i)));
            return ERR_OK;
        }
    }
    return refuse_count(why);
}

static enum err refer_tar(const char *id, const struct blobs_face *face, json_t *blobs, struct fault *why)
{
    char name[BLOB_NAME_BYTES];

    blob_name_digest(name, id);
    json_array_append_new(blobs, json_string(name));
    if (face->peek(face->ctx, name, NULL, 0, &(size_t){0}, &(uint64_t){0}, why))
        return fault_set(why, ERR_NO_BLOB, "the fleet has no data %s; PUT /data sends it", id);
    return ERR_OK;
}

enum err data_refer(const struct args *args, const struct blobs_face *face, json_t *blobs, json_t *refs,
                    struct taken *input, struct fault *why)
{
    struct data_sources sources;
    enum err            e = data_parse_all(args, &sources, why);
    json_t             *indexes;

    if (e || !sources.count)
        return e;
    if (json_array_size(blobs) + (size_t)sources.count > INPUT_BLOBS_MAX)
        return refuse_count(why);
    indexes = json_array();
    json_object_set_new(refs, "data", indexes);
    for (const struct data_source *s = sources.items; s < sources.items + sources.count && !e; s++) {
        json_array_append_new(indexes, json_integer((json_int_t)json_array_size(blobs)));
        e = s->address ? refer_object(s->address, blobs, input, why) : refer_tar(s->id, face, blobs, why);
    }
    return e;
}

/* Access was checked for the blob, and the host's cache goes by the id, so the two must agree. */
static bool find_blob(struct data_source *source, const json_t *index, const json_t *blobs)
{
    const char *name = json_string_value(json_array_get(blobs, (size_t)json_integer_value(index)));
    char        expected[BLOB_NAME_BYTES];

    if (!name || !json_is_integer(index))
        return false;
    source->blob = (int)json_integer_value(index);
    if (!source->id)
        return input_object_index(name) >= 0;
    blob_name_digest(expected, source->id);
    return strcmp(name, expected) == 0;
}

enum err data_read(const struct args *args, const char *refs, struct data_sources *out, struct fault *why)
{
    enum err      e = data_parse_all(args, out, why);
    json_t       *doc = e || !out->count ? NULL : json_loads(refs, 0, NULL);
    const json_t *indexes = json_object_get(doc, "data"), *blobs = json_object_get(doc, "blobs");

    for (int i = 0; i < out->count && !e; i++)
        if (!find_blob(&out->items[i], json_array_get(indexes, (size_t)i), blobs))
            e = fault_set(why, ERR_BODY, "the input's blob references do not match the parameter data");
    json_decref(doc);
    return e;
}
