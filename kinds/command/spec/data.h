/* SPDX-License-Identifier: Apache-2.0 */
/* data.h - the parameter `data` of the kind run: large read-only files in the program's working directory.
 *
 *   ID                     a tar that PUT /data has stored
 *   [PATH=]s3://BUCKET/KEY an object; PATH defaults to the last part of the key
 *
 * The member "data" of the refs (sent.h) has the index of a blob for each value, in the same order. */
#ifndef MILLRACE_COMMAND_DATA_H
#define MILLRACE_COMMAND_DATA_H

#include "kinds/kind.h"

/* The texts point into the parameter's value. */
struct data_source {
    const char *id;      /* of a tar; NULL: an object */
    const char *address; /* of an object */
    const char *path;    /* of an object: relative, without a NUL at its end */
    int         path_len;
    int         blob; /* index among the job's blobs; set by data_read */
};

struct data_sources {
    struct data_source items[INPUT_BLOBS_MAX];
    int                count;
};

/* ERR_PARAM. */
enum err data_parse(const char *value, struct data_source *out, struct fault *why) MUST_CHECK;

/* Parses all values, and refuses objects with the same path. ERR_PARAM. */
enum err data_parse_all(const struct args *args, struct data_sources *out, struct fault *why) MUST_CHECK;

/* For a new job: appends the blobs of its data to `blobs`, its objects to input->objects, and sets "data" in refs.
 * ERR_PARAM, ERR_NO_BLOB. */
enum err data_refer(const struct args *args, const struct blobs_face *face, json_t *blobs, json_t *refs,
                    struct taken *input, struct fault *why) MUST_CHECK;

/* Reads the data of a job. ERR_PARAM, ERR_BODY: the refs do not match the parameter. */
enum err data_read(const struct args *args, const char *refs, struct data_sources *out, struct fault *why) MUST_CHECK;

#endif
