/* SPDX-License-Identifier: Apache-2.0 */
/* numbered.c - the ledger has the command line of each file, so that a repeated sweep may replace its own files. */
#include "cli/results/numbered.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "cli/replace.h"
#include "cli/results/remarks.h"
#include "common/member.h"
#include "common/str.h"

#define DIGITS "0123456789"
#define REMEDY "give --out another folder, or remove the numbered files there"

void numbered_init(struct numbered *n, const struct patience *patience, const char *folder, const char *command,
                   int64_t count)
{
    *n = (struct numbered){.patience = patience,
                           .folder = folder,
                           .command = command,
                           .count = count,
                           .digits = snprintf(NULL, 0, "%lld", (long long)count)};
}

/* Returns the name of the next numbered file, or NULL. Numbered folders may be those of --collect. */
static const char *next_file(DIR *folder)
{
    struct stat st;

    for (const struct dirent *entry; (entry = readdir(folder));)
        if (!entry->d_name[strspn(entry->d_name, DIGITS)] && !fstatat(dirfd(folder), entry->d_name, &st, 0) &&
            !S_ISDIR(st.st_mode))
            return entry->d_name;
    return NULL;
}

enum outcome numbered_check_folder(const struct numbered *n)
{
    DIR         *folder = n->folder ? opendir(n->folder) : NULL;
    enum outcome o = EXIT_OK;

    if (!folder)
        return EXIT_OK;
    for (const char *name; !o && (name = next_file(folder));) {
        int64_t number = strtoll(name, NULL, 10);

        if (strlen(name) != (size_t)n->digits || !number || number > n->count)
            o = give_up(EXIT_LOCAL, "%s/%s would look like one of these results; " REMEDY, n->folder, name);
    }
    closedir(folder);
    return o;
}

static struct ledger_entry entry_of(const struct numbered *n, const json_t *line)
{
    char  real[PATH_MAX];
    char *path = xprintf("%s%s", realpath(n->folder, real) ? real : n->folder, strrchr(n->path.data, '/'));
    char *values = json_dumps(json_object_get(line, "values"), JSON_COMPACT);
    char *source = xprintf("%s %s", n->command, values ? values : text_of(line, "id"));
    struct ledger_entry entry = ledger_entry(path, "", source, 0);

    free(source);
    free(values);
    free(path);
    return entry;
}

enum outcome numbered_begin(struct numbered *n, int64_t number, const json_t *line)
{
    struct stat st;

    n->path.len = 0;
    buf_printf(&n->path, "%s/%0*lld", n->folder, n->digits, (long long)number);
    if (replace_is_foreign_link(n->path.data))
        return give_up(EXIT_LOCAL, "%s " FOREIGN_LINK, n->path.data);
    n->entry = entry_of(n, line);
    n->is_taken = !stat(n->path.data, &st) && S_ISREG(st.st_mode) && st.st_size;
    if (n->is_taken) {
        struct ledger_entry stored = ledger_lock(&n->ledger, &n->entry);

        ledger_unlock(&n->ledger);
        n->is_taken = !ledger_is_same_source(&stored, &n->entry);
    }
    return EXIT_OK;
}

void numbered_end(struct numbered *n)
{
    n->files++;
    (void)ledger_lock(&n->ledger, &n->entry);
    ledger_write(&n->ledger, &n->entry);
    ledger_unlock(&n->ledger);
}

enum outcome numbered_refuse(const struct numbered *n)
{
    return give_up(EXIT_LOCAL, "%s is not known as a result of the same command line, and would be replaced; " REMEDY,
                   n->path.data);
}

/* Returns -1 unless the value is a whole number. */
static int64_t number_in(const json_t *value)
{
    const char *text = json_string_value(value);

    if (text && *text && !text[strspn(text, DIGITS)])
        return strtoll(text, NULL, 10);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

void numbered_check_index(struct numbered *n, int64_t number, const json_t *line)
{
    json_t *values = json_object_get(line, "values");
    int64_t index = number_in(json_object_get(values, "index"));
    int64_t only = json_object_size(values) == 1 ? number_in(json_object_iter_value(json_object_iter(values))) : -1;
    bool    counts_from_zero = only > 0 && only == number - 1;

    if (n->has_told_index || (index < 0 ? !counts_from_zero : index == number))
        return;
    n->has_told_index = true;
    remark(
        n->patience,
        "--out numbers its files from 1, not by {index} or value: %s has the result for %lld. Add --csv for a table of "
        "values and files",
        n->path.data, (long long)(index < 0 ? only : index));
}

void numbered_report_stale(const struct numbered *n)
{
    DIR    *folder = n->folder ? opendir(n->folder) : NULL;
    int64_t others = -n->files;

    if (!folder)
        return;
    while (next_file(folder))
        others++;
    closedir(folder);
    if (others > 0)
        complain("%lld of the numbered files in %s were there before; their jobs gave no result now", (long long)others,
                 n->folder);
}

void numbered_fini(struct numbered *n)
{
    ledger_close(&n->ledger);
    buf_free(&n->path);
}
