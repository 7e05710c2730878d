/* SPDX-License-Identifier: Apache-2.0 */
/* venv.c - inspect, look up, pack, upload. The archive is a file without a name, so no exit leaves it behind. */
#include "cli/program/venv.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/calls.h"
#include "cli/program/packer.h"
#include "cli/scratch.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define COUNT_OF_OMITTED "left out of the packages: " /* hidden and ignored files, as with --with */
#define MAKE_ONE "make one with `python3 -m venv .venv` and install the packages there"
#define OR_A_LIST "or give a requirements.txt, which the fleet builds (`pip list --format=freeze` prints one)"

static bool has(const char *folder, const char *name)
{
    struct buf path = {0};
    bool       exists;

    buf_printf(&path, "%s/%s", folder, name);
    exists = !access(path.data, F_OK);
    buf_free(&path);
    return exists;
}

static enum outcome refuse_other_folder(const char *folder)
{
    if (has(folder, "conda-meta"))
        return give_up(EXIT_LOCAL,
                       "%s is a conda environment, whose packages need libraries outside site-packages. --packages "
                       "takes a virtual environment: " MAKE_ONE ", " OR_A_LIST,
                       folder);
    if (has(folder, ".venv/pyvenv.cfg"))
        return give_up(EXIT_LOCAL, "%s is not a virtual environment, but has one: give --packages %s/.venv", folder,
                       folder);
    if (has(folder, "../pyvenv.cfg") || has(folder, "../../../pyvenv.cfg"))
        return give_up(EXIT_LOCAL, "%s is inside a virtual environment; give its top folder, which has pyvenv.cfg",
                       folder);
    return give_up(EXIT_LOCAL, "%s is not a virtual environment, as it has no pyvenv.cfg; " MAKE_ONE ", " OR_A_LIST,
                   folder);
}

enum outcome venv_check(const char *folder)
{
    if (!has(folder, "pyvenv.cfg"))
        return refuse_other_folder(folder);
    if (has(folder, PACKER_PYTHON))
        return EXIT_OK;
    if (has(folder, "Scripts"))
        return give_up(EXIT_LOCAL,
                       "%s is a virtual environment for Windows, and the fleet runs Linux; " MAKE_ONE ", " OR_A_LIST,
                       folder);
    return give_up(EXIT_LOCAL, "the Python of %s is gone (" PACKER_PYTHON "); create it again, " OR_A_LIST, folder);
}

const char *venv_command(const char *prefix, const char *word)
{
    const char *file = basename(word);
    struct buf  bin = {0}, folder = {0};
    bool        is_inside;

    buf_printf(&bin, "%s/bin", prefix);
    buf_printf(&folder, "%.*s", (int)(file - word), word);
    is_inside = *file && file > word && !access(word, F_OK) && paths_are_same_file(bin.data, folder.data);
    buf_free(&bin);
    buf_free(&folder);
    if (!is_inside)
        return word;
    return fnmatch("python3.[0-9]*", file, 0) == 0 ? "python3" : file;
}

/* Once the archive is packed, the packer knows its real sizes. */
static enum outcome check_limits(const char *prefix, const json_t *fleet, const struct packages *packages)
{
    json_t      *found;
    enum outcome o = packer_run("inspect", prefix, packages->environment, fleet, &found);

    json_decref(found);
    return o;
}

static enum outcome upload(struct cli *cli, const char *archive, struct packages *packages)
{
    struct transfer t;

    transfer_init(&t, "PUT", "/packages");
    t.content_type = "application/gzip";
    t.body_file = archive;
    return packages_store(cli, &t, packages);
}

/* The fleet may have the archive although its id was not remembered here: a colleague or another folder gave the same.
 */
static enum outcome pack_and_upload(struct cli *cli, const char *prefix, const json_t *fleet, struct packages *packages)
{
    int          fd = scratch_open();
    char         archive[SCRATCH_PATH_BYTES];
    json_t      *packed;
    bool         is_stored = false;
    enum outcome o;

    if (fd < 0)
        return give_up(EXIT_LOCAL, SCRATCH_ERROR, strerror(errno));
    scratch_path(fd, archive);
    o = packer_run("pack", prefix, archive, NULL, &packed);
    snprintf(packages->id, sizeof packages->id, "%s", text_of(packed, "id"));
    if (!o)
        o = call_exists(cli, "packages", packages->id, &is_stored);
    if (!o && !is_stored)
        o = check_limits(prefix, fleet, packages);
    if (!o && !is_stored)
        o = upload(cli, archive, packages);
    json_decref(packed);
    close(fd);
    return o;
}

enum outcome venv_send(struct cli *cli, const json_t *fleet, bool is_dry, struct packages *packages)
{
    char        *prefix = realpath(packages->path, NULL);
    json_t      *found = NULL, *notice;
    size_t       i;
    bool         is_stored = false;
    enum outcome o = prefix ? packer_run("inspect", prefix, packages->environment, fleet, &found)
                            : give_up(EXIT_LOCAL, "%s: %s", packages->path, strerror(errno));

    if (!o) {
        free(packages->environment);
        packages->environment = xstrdup(text_of(found, "env"));
        snprintf(packages->id, sizeof packages->id, "%s", text_of(found, "id"));
        json_object_set_new(packages->local, "venv", json_string(prefix));
        json_object_set(packages->local, "editable", json_object_get(found, "editable"));
    }
    packages->left = json_array();
    json_array_foreach(json_object_get(found, "notices"), i, notice)
    {
        if (starts_with(json_string_value(notice), COUNT_OF_OMITTED))
            complain("%s", json_string_value(notice));
        else
            json_array_append(packages->left, notice);
    }
    if (!o && !is_dry && *packages->id)
        o = call_exists(cli, "packages", packages->id, &is_stored);
    if (!o && !is_dry && !is_stored)
        o = pack_and_upload(cli, prefix, fleet, packages);
    json_decref(found);
    free(prefix);
    return o;
}
