/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_bucket_rules.c - the first line is an address, the rest a buckets file and the option input_versions. An entry
 * that is found for the address must have it below its prefix. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "api/objects/rules.h"
#include "common/job/input_objects.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void match(const char *line, const char *file)
{
    struct rules          rules;
    struct object_address address;
    struct fault          why;
    const struct rule    *rule = NULL;

    if (!rules_read(file, strlen(file), "s3://fleet/blobs/", &rules, &why) && !object_read_prefix(line, &address, &why))
        rule = rules_find(&rules, "ann", &address, BUCKET_WRITE, &why);
    if (rule && (rule->access != BUCKET_WRITE || strcmp(rule->prefix.bucket, address.bucket) != 0 ||
                 strncmp(address.key, rule->prefix.key, strlen(rule->prefix.key)) != 0 ||
                 strncmp(line, "s3://fleet/blobs/", strlen("s3://fleet/blobs/")) == 0))
        abort();
    rules_free(&rules);
}

static void write_and_read_again(const char *versions)
{
    struct input_objects first, second;
    char                *text;

    if (!input_objects_read(versions, &first))
        return;
    text = input_objects_write(&first);
    if (!input_objects_read(text, &second) || second.count != first.count || second.is_pinned != first.is_pinned)
        abort();
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf  text = {0};
    char       *all, *rest;
    const char *line;

    buf_append(&text, data, size);
    rest = all = buf_detach(&text);
    line = strsep(&rest, "\n");
    match(line, rest ? rest : "");
    write_and_read_again(rest ? rest : "");
    free(all);
    return 0;
}
