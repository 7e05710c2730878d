/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - millrace environments: what sent programs can run in. */
#include "cli/client/environments.h"
#include "cli/client/listing.h"
#include "cli/query.h"

enum { POOL };

static const struct option options[] = {
    [POOL] = {"pool", 0, OPTION_TEXT, "NAME", "show the versions and the platform of this pool's workers", 0, 0, NULL},
    {0},
};

static void put_platform(const json_t *platform, struct buf *out)
{
    buf_text(out, text_of(platform, "machine"));
    if (*text_of(platform, "glibc"))
        buf_printf(out, ",glibc-%s", text_of(platform, "glibc"));
}

static const struct column columns[] = {
    {"NAME", "name", cell_text},         {"ALLOWED", "allowed", cell_flag},
    {"NETWORK", "network", cell_flag},   {"INTERPRETER", "interpreter", cell_text},
    {"VERSIONS", "versions", cell_text}, {"PLATFORM", "platform", put_platform},
    {"BUILDS", "builds", cell_flag},     {0},
};

static enum outcome get_document(struct cli *cli, json_t **document)
{
    const char  *pool = line_text(&cli->line, POOL, NULL);
    struct buf   path = {0};
    enum outcome o;

    buf_text(&path, "/environments");
    if (pool)
        query_put(&path, "pool", pool);
    o = call_get(cli, document, "%s", query_text(&path));
    buf_free(&path);
    return o;
}

static enum outcome run(struct cli *cli)
{
    json_t      *document;
    enum outcome o = get_document(cli, &document);
    json_t      *environments = json_object_get(document, "environments");

    for (size_t i = 0; i < json_array_size(environments); i++) {
        json_t *each = json_array_get(environments, i);

        json_object_set_new(each, "builds", json_boolean(environment_has_builder(document, each)));
        if (cli->is_json)
            print_json(each);
    }
    if (!o && !cli->is_json)
        listing_table(columns, environments);
    json_decref(document);
    return o;
}

const struct verb verb_environments = {
    .name = "environments",
    .operands = "",
    .summary = "List the environments in which programs can run",
    .examples = "millrace environments\n",
    .text = "--env chooses one by its name; the first is the default. ALLOWED says whether your key may use it.\n"
            "A virtual environment for --packages must match the Python version and the PLATFORM. BUILDS says\n"
            "whether the fleet can build packages from a list such as requirements.txt.\n",
    .options = options,
    .run = run,
};
