/* SPDX-License-Identifier: Apache-2.0 */
/* packages.c - chooses between packing and building, and remembers which editable installs belong to an archive.
 *
 * Editable installs are sent with the program, so `retry --with` has to send them again. A job's record does not name
 * them; a file in the user's cache does. */
#include "cli/program/packages.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cache.h"
#include "cli/client/fetch.h"
#include "cli/client/jobs.h"
#include "cli/program/build.h"
#include "cli/program/venv.h"
#include "cli/query.h"
#include "common/str.h"

#define CACHE_FOLDER "editable"
#define OPTION_PREFIX "job."

/* The name in the cache for this archive and working directory. False without a working directory. */
static bool cache_name(const char *id, char name[SHA256_HEX_BYTES])
{
    char          *folder = getcwd(NULL, 0);
    struct sha256 *sum;

    if (!folder)
        return false;
    sum = sha256_new();
    sha256_add(sum, id, strlen(id));
    sha256_add(sum, folder, strlen(folder));
    sha256_hex(sum, name);
    sha256_free(sum);
    free(folder);
    return true;
}

/* A failure is not reported: `retry` says so if it cannot read the file. */
static void remember(const struct packages *packages)
{
    char name[SHA256_HEX_BYTES];

    if (cache_name(packages->id, name))
        cache_store(CACHE_FOLDER, name, packages->local);
}

enum outcome packages_store(struct cli *cli, struct transfer *t, struct packages *packages)
{
    json_t      *stored;
    enum outcome o = job_submit(cli, t, t->body_file ? file_bytes(t->body_file) : 0, &stored);

    if (!o)
        snprintf(packages->id, sizeof packages->id, "%s", text_of(stored, "id"));
    json_decref(stored);
    return o;
}

void packages_recall(const char *id, struct packages *packages)
{
    char name[SHA256_HEX_BYTES];

    snprintf(packages->id, sizeof packages->id, "%s", id);
    packages->local = cache_name(id, name) ? cache_load(CACHE_FOLDER, name) : NULL;
}

const char *const packages_needs[] = {"pool", "memory", "cores", NULL};

void packages_note_need(struct packages *packages, const char *name, const char *value)
{
    if (!value || !*value)
        return;
    if (!packages->needs)
        packages->needs = json_object();
    json_object_set_new(packages->needs, name, json_string(value));
}

void packages_note_param(struct packages *packages, const char *pair)
{
    if (starts_with(pair, OPTION_PREFIX))
        pair += strlen(OPTION_PREFIX);
    for (const char *const *name = packages_needs; *name; name++)
        if (starts_with(pair, *name) && pair[strlen(*name)] == '=')
            packages_note_need(packages, *name, pair + strlen(*name) + 1);
}

/* Replaces *document with that of the jobs' pool, if that is another one. */
static enum outcome ask_for_pool(struct cli *cli, struct packages *packages, json_t **document)
{
    struct transfer t;
    const char     *name;
    json_t         *value, *own;
    enum outcome    o;

    transfer_init(&t, "GET", "/environments");
    json_object_foreach(packages->needs, name, value) query_put(&t.path, name, json_string_value(value));
    query_text(&t.path);
    o = call_json(cli, &t, &own);
    if (*text_of(own, "pool") && strcmp(text_of(own, "pool"), text_of(*document, "pool")) != 0) {
        packages->pool = xstrdup(text_of(own, "pool"));
        json_decref(*document);
        *document = json_incref(own);
    }
    json_decref(own);
    return o;
}

static enum outcome get_environments(struct cli *cli, struct packages *packages, json_t **document)
{
    enum outcome o = call_get(cli, document, "/environments");

    return !o && packages->needs && json_object_get(*document, "pool") ? ask_for_pool(cli, packages, document) : o;
}

enum outcome packages_send(struct cli *cli, const char *environment, bool is_dry, struct packages *packages)
{
    struct stat         s;
    bool                is_folder = !stat(packages->path, &s) && S_ISDIR(s.st_mode);
    struct package_list list = {0};
    json_t             *fleet = NULL;
    enum outcome        o = is_folder ? venv_check(packages->path) : package_list_read(packages->path, &list);

    packages->local = json_object();
    packages->environment = environment ? xstrdup(environment) : NULL;
    if (!o)
        o = get_environments(cli, packages, &fleet);
    if (!o)
        o = is_folder ? venv_send(cli, fleet, is_dry, packages) : build_packages(cli, fleet, &list, is_dry, packages);
    if (!o && !is_dry)
        remember(packages);
    if (!o && !*packages->id)
        strcpy(packages->id, "ID");
    json_decref(fleet);
    buf_free(&list.text);
    return o;
}

void packages_fini(struct packages *packages)
{
    free(packages->environment);
    free(packages->pool);
    json_decref(packages->local);
    json_decref(packages->needs);
    json_decref(packages->left);
}
