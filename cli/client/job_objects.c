/* SPDX-License-Identifier: Apache-2.0 */
/* job_objects.c - names objects in a submit, and reports the object that a job wrote. */
#include "cli/client/job_objects.h"

#include <string.h>

#include "cli/client/jobs.h"
#include "cli/query.h"
#include "common/job/object.h"
#include "common/str.h"

bool is_object(const char *file) { return file && object_has_scheme(file); }

bool job_is_object_param(const char *name, const char *option)
{
    const char *full = strchr(option, '.') + 1; /* "input_object" */

    return !strcmp(name, option) || !strcmp(name, full) || span_is(full, strcspn(full, "_"), name);
}

const char *job_find_object(json_t *params, const char *option)
{
    const char *name;
    json_t     *value;

    json_object_foreach(params, name, value)
    {
        const char *text = json_string_value(value);

        for (size_t i = 0; i < json_array_size(value) && !is_object(text); i++)
            text = json_string_value(json_array_get(value, i));
        if (is_object(text) && job_is_object_param(name, option))
            return text;
    }
    return NULL;
}

enum outcome job_check_array_output(const json_t *line, int64_t size)
{
    json_t     *params = json_object_get(line, "params");
    bool        is_command = !strcmp(text_of(line, "kind"), "command"); /* it may declare the other names itself */
    const char *address = is_command ? text_of(params, OUTPUT_OBJECT) : job_find_object(params, OUTPUT_OBJECT);

    if (size > 1 && is_object(address) && !strstr(address, "{index}"))
        return give_up(EXIT_USAGE, "all jobs of the array would write %s; put {index} into the address", address);
    return EXIT_OK;
}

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
