/* SPDX-License-Identifier: Apache-2.0 */
/* numbered.c - the ledger has the command line of each file, so that a repeated sweep gets no warning. */
#include "cli/results/numbered.h"

#include <dirent.h>
#include <limits.h>
#include <stdlib.h>

#include "cli/results/remarks.h"
#include "common/member.h"
#include "common/str.h"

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

const char *numbered_begin(struct numbered *n, int64_t number, const json_t *line)
{
    struct ledger_entry stored;

    n->path.len = 0;
    buf_printf(&n->path, "%s/%0*lld", n->folder, n->digits, (long long)number);
    n->entry = entry_of(n, line);
    stored = ledger_lock(&n->ledger, &n->entry);
    ledger_unlock(&n->ledger);
    *n->before = '\0';
    if (!n->has_told_replaced && !ledger_is_same_source(&stored, &n->entry))
        ledger_digest(n->path.data, n->before);
    return n->path.data;
}

void numbered_end(struct numbered *n)
{
    char now[SHA256_HEX_BYTES];

    n->files++;
    (void)ledger_lock(&n->ledger, &n->entry);
    ledger_write(&n->ledger, &n->entry);
    ledger_unlock(&n->ledger);
    if (!*n->before)
        return;
    ledger_digest(n->path.data, now);
    n->has_told_replaced = strcmp(now, n->before) != 0;
    if (n->has_told_replaced)
        remark(n->patience,
               "%s was there before with another result, and is now replaced, as further files may be: each sweep "
               "numbers its files from 1. Give each sweep its own folder; `millrace results` fetches the earlier one "
               "again",
               n->path.data);
}

/* Returns -1 unless the value is a whole number. */
static int64_t number_in(const json_t *value)
{
    const char *text = json_string_value(value);

    if (text && *text && !text[strspn(text, "0123456789")])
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

void numbered_warn_of_others(const struct numbered *n)
{
    DIR    *folder = n->folder ? opendir(n->folder) : NULL;
    int64_t others = -n->files;

    if (!folder)
        return;
    for (const struct dirent *entry; (entry = readdir(folder));)
        others += !entry->d_name[strspn(entry->d_name, "0123456789")];
    closedir(folder);
    if (others > 0)
        complain("%lld of the numbered files in %s were there before, and are not these results; use an empty folder",
                 (long long)others, n->folder);
}

void numbered_fini(struct numbered *n)
{
    ledger_close(&n->ledger);
    buf_free(&n->path);
}
