/* SPDX-License-Identifier: Apache-2.0 */
/* job_objects.c - names objects in a submit, and reports the object that a job wrote. */
#include "cli/client/job_objects.h"

#include <string.h>

#include "cli/client/jobs.h"
#include "cli/query.h"
#include "common/job/object.h"

bool is_object(const char *file) { return file && object_has_scheme(file); }

static void put_option(struct transfer *t, const char *name, const char *address)
{
    query_put(&t->path, name, address);
    query_text(&t->path);
}

void job_set_input(struct transfer *t, const char *file)
{
    if (is_object(file)) {
        put_option(t, INPUT_OBJECT, file);
    } else if (file) {
        t->body_file = strcmp(file, "-") != 0 ? file : "/dev/stdin";
        t->content_type = "application/octet-stream";
    }
}

void job_set_output(struct transfer *t, const char *file)
{
    if (is_object(file))
        put_option(t, OUTPUT_OBJECT, file);
}

const char *job_written(const json_t *record)
{
    return json_string_value(json_object_get(json_object_get(record, "written"), "object"));
}

enum outcome job_show_written(struct cli *cli, const json_t *record, const char *file)
{
    const char *address = job_written(record);

    if (file && strcmp(file, address) != 0)
        return give_up(EXIT_USAGE,
                       "the result of job %s is the object %s, and the fleet has no copy; use an S3 client to copy it "
                       "to %s",
                       text_of(record, "id"), address, file);
    if (cli->is_json) {
        print_json(json_object_get(record, "written"));
    } else if (!file) {
        complain("the result of job %s is in a bucket; this is only its address", text_of(record, "id"));
        print_line(address);
    }
    return EXIT_OK;
}
