/* SPDX-License-Identifier: Apache-2.0 */
/* zarr.c - walks each array once, and asks the ledger where its files come from. */
#include "cli/results/files/zarr.h"

#include <fts.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "common/buf.h"
#include "common/job/collected.h"
#include "common/str.h"

/* In format 3 a group has a zarr.json too, and separate jobs may add arrays to it. */
static bool is_array_metadata(const char *name, const char *path)
{
    json_t     *metadata = !strcmp(name, "zarr.json") ? json_load_file(path, JSON_DECODE_INT_AS_REAL, NULL) : NULL;
    const char *type = json_string_value(json_object_get(metadata, "node_type"));
    bool        is_group = type && !strcmp(type, "group");

    json_decref(metadata);
    return !strcmp(name, ".zarray") || (!strcmp(name, "zarr.json") && !is_group);
}

void zarr_add_file(struct zarr_arrays *z, const char *folder, const char *name, const char *temporary)
{
    struct stat st;

    if (!z->start.tv_sec && !lstat(temporary, &st))
        z->start = st.st_ctim;
    if (!is_array_metadata(name, temporary))
        return;
    if (!z->folders)
        z->folders = json_object();
    json_object_set_new_nocheck(z->folders, folder, json_null());
}

/* The time decides for a file without an entry, since the ledger may be full or missing. */
static bool is_old(const struct zarr_arrays *z, struct ledger *l, const char *source, const FTSENT *file)
{
    struct ledger_entry wanted = ledger_entry(file->fts_path, "", source, 0), stored = ledger_lock(l, &wanted);
    struct timespec     changed = file->fts_statp->st_ctim;

    ledger_unlock(l);
    if (!memcmp(stored.key, wanted.key, sizeof stored.key))
        return !ledger_is_same_source(&stored, &wanted);
    return changed.tv_sec == z->start.tv_sec ? changed.tv_nsec < z->start.tv_nsec : changed.tv_sec < z->start.tv_sec;
}

static bool has_old_file(const struct zarr_arrays *z, struct ledger *l, const char *source, const char *folder)
{
    FTS *walk = fts_open((char *[]){(char *)folder, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    bool has_old = false;

    if (!walk)
        return false;
    for (FTSENT *entry; !has_old && !interrupt_count() && (entry = fts_read(walk));) {
        if (entry->fts_level && collected_is_hidden(entry->fts_name, entry->fts_info == FTS_F))
            fts_set(walk, entry, FTS_SKIP);
        else if (entry->fts_info == FTS_F || entry->fts_info == FTS_SL)
            has_old = is_old(z, l, source, entry);
    }
    fts_close(walk);
    return has_old;
}

const char *zarr_find_mixed(const struct zarr_arrays *z, struct ledger *l, const char *source)
{
    for (void *at = json_object_iter(z->folders); at; at = json_object_iter_next(z->folders, at))
        if (has_old_file(z, l, source, json_object_iter_key(at)))
            return json_object_iter_key(at);
    return NULL;
}

bool zarr_contains(const char *root, const char *folder)
{
    static const char *const marks[] = {".zarray", ".zgroup", "zarr.json"};
    bool                     is_found = false;

    for (const char *slash = folder + strlen(root) - 1; slash && !is_found; slash = strchr(slash + 1, '/'))
        for (size_t i = 0; i < countof(marks) && !is_found; i++) {
            char *path = xprintf("%.*s/%s", (int)(slash - folder), folder, marks[i]);

            is_found = !access(path, F_OK);
            free(path);
        }
    return is_found;
}

void zarr_fini(const struct zarr_arrays *z) { json_decref(z->folders); }
