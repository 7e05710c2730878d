/* SPDX-License-Identifier: Apache-2.0 */
/* pack.c - collects the file names of a program, sorts them, and checks them for conflicts. */
#include "cli/program/pack.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/program/editable.h"
#include "cli/program/ignore.h"
#include "cli/program/omitted.h"
#include "cli/program/secrets.h"
#include "cli/program/split.h"
#include "cli/program/tracked.h"
#include "common/job/collected.h"
#include "common/job/object.h"
#include "common/job/time_order.h"
#include "common/str.h"
#include "common/sys/tar.h"

#define DEPTH_MAX 64
#define FILES_MAX ((size_t)(SPLIT_PARTS_MAX + 1) * SPLIT_ENTRIES_MAX)
#define COPY_NAMES "*.@(gz|bgz|bz2|xz|zst|zip|tar|bak|old|orig)" /* no index; the Python client has the same list */
#define YEAR_2000 946684800
#define DATA_STEP_SECONDS 1000 /* with FILES_MAX files, the times are still in the past */

/* Files of build tools that compare timestamps. The Python client has the same list. */
static const char *const build_files[] = {"Makefile", "makefile", "GNUmakefile", "build.ninja", "Snakefile"};

struct packing {
    struct file_list  *list;
    size_t             file_count;
    struct ignore      ignore;
    struct tracked     tracked;
    struct omitted     omitted;
    const char *const *paths, *const *skipped;
    size_t        skipped_count; /* times that a skipped folder was found */
    struct buf    walked;        /* the names of the folders that were read, each with a slash and a NUL */
    struct buf    import_list;   /* the contents of EDITABLE_LIST */
    const char   *top;           /* the real path of the current folder of --with, or module */
    int           hidden_depth;  /* how many of the folders that are being read below it are hidden */
    bool          has_left_hidden;
    bool          is_venv_named; /* the current path of --with is in a .venv */
    bool          is_in_module;  /* the rules for editable installs apply */
    struct fault *why;
};

static enum err io_error(struct packing *p, const char *path)
{
    return fault_set(p->why, ERR_IO, "%.300s: %s", path, strerror(errno));
}

static char *join(const char *folder, const char *name)
{
    return xprintf("%s%s%s", folder, *folder && folder[strlen(folder) - 1] != '/' ? "/" : "", name);
}

static enum err add_file(struct packing *p, const char *path, const char *name, const struct stat *s)
{
    if (p->file_count >= FILES_MAX)
        return fault_set(p->why, ERR_TOO_LARGE,
                         "there are more than %zu files with %.200s; name fewer paths, or list folders in .gitignore",
                         FILES_MAX, path);
    file_list_add(p->list, (struct sent_file){.name = xstrdup(name),
                                              .path = xstrdup(path),
                                              .stamp = file_stamp_of(s),
                                              .is_executable = (s->st_mode & S_IXUSR) != 0,
                                              .closed = tar_closed(s->st_mode)});
    p->file_count++;
    return ERR_OK;
}

static bool is_same_file(const struct stat *s, const char *path)
{
    struct stat other;

    return stat(path, &other) == 0 && other.st_ino == s->st_ino && other.st_dev == s->st_dev;
}

static bool is_skipped(const struct packing *p, const struct stat *s)
{
    for (const char *const *skipped = p->skipped; skipped && *skipped; skipped++)
        if (is_same_file(s, *skipped))
            return true;
    return false;
}

/* Nobody misses a .venv that they have not named. */
static bool is_in_venv(const char *name) { return starts_with(name, ".venv/") || strstr(name, "/.venv/"); }

/* The name of a module's file may be one that --with does not take, so the notice has its path. */
static void omit(struct packing *p, const char *path, const char *name, bool is_folder, enum omission_reason reason)
{
    const char *known = p->is_in_module ? path : name;
    char *full = is_folder ? join(name, "") : xstrdup(name), *shown = is_folder ? join(known, "") : xstrdup(known);

    if (reason == OMITTED_SECRET || !is_in_venv(full) || p->is_venv_named)
        omitted_add(&p->omitted, full, shown, reason);
    free(full);
    free(shown);
}

static void omit_hidden(struct packing *p, const char *path, const char *name, bool is_folder,
                        enum omission_reason reason)
{
    p->has_left_hidden = true;
    if (!editable_is_litter(basename(path)))
        omit(p, path, name, is_folder, reason);
}

static bool is_ignored(const struct packing *p, const char *from_top, bool is_folder)
{
    if (p->is_in_module && !is_folder && editable_is_built(basename(from_top)))
        return false;
    return ignore_has(&p->ignore, from_top, is_folder);
}

/* Folders that the target shares with the named one do not count, as in ~/.cache/model. git-annex keeps the contents
 * of tracked files in .git. */
static bool is_hidden_target(const struct packing *p, const char *real)
{
    size_t shared = 0;

    for (size_t i = 0; real[i]; i++) {
        if (real[i] == '/' && (p->top[i] == '/' || !p->top[i]))
            shared = i + 1;
        if (real[i] != p->top[i])
            break;
    }
    return collected_is_hidden(real + shared, true) && !(strstr(real, "/.git/") && strstr(real, "/annex/objects/"));
}

/* real is taken, and may be NULL. */
static enum omission_reason unless_tracked(struct packing *p, char *real, enum omission_reason reason)
{
    enum tracking answer = real ? tracked_has(&p->tracked, real) : TRACKING_NO;

    free(real);
    return answer == TRACKING_YES ? OMITTED_NOT : answer == TRACKING_NO ? reason : OMITTED_GIT_FAILED;
}

/* Why an entry stays here for being hidden, or OMITTED_NOT. is_file: it is a regular file, or a link to one. */
static enum omission_reason judge_hidden(struct packing *p, const char *path, bool is_file, bool is_link)
{
    enum omission_reason reason = OMITTED_NOT;
    char                *real;

    if (p->hidden_depth || collected_is_hidden(basename(path), is_file))
        reason = p->is_in_module ? OMITTED_HIDDEN : unless_tracked(p, editable_locate(path), OMITTED_HIDDEN);
    if (reason || !is_link || !is_file)
        return reason;
    real = realpath(path, NULL);
    reason = !real || is_hidden_target(p, real) ? OMITTED_HIDDEN_LINK : OMITTED_NOT;
    if (reason && !p->is_in_module)
        return unless_tracked(p, real, reason);
    free(real);
    return reason;
}

static enum err add_folder(struct packing *p, const char *path, const char *name, const char *from_top, int depth);

/* from_top: the folder's path as .gitignore rules see it. */
static enum err add_entry(struct packing *p, const char *folder, const char *file, const char *name,
                          const char *from_top, int depth)
{
    char                *path = join(folder, file), *inner = join(name, file), *seen = join(from_top, file);
    struct stat          s, target;
    bool                 exists = lstat(path, &s) == 0, has_target = exists && stat(path, &target) == 0;
    bool                 leads_to_folder = has_target && S_ISDIR(target.st_mode);
    bool                 leads_to_file = has_target && S_ISREG(target.st_mode);
    enum err             e = ERR_OK;
    enum omission_reason hidden;

    p->hidden_depth += leads_to_folder && *file == '.';
    if (!exists)
        e = io_error(p, path);
    else if (strcmp(file, ".git") == 0 || (S_ISDIR(s.st_mode) && strcmp(file, "__pycache__") == 0) ||
             (p->is_in_module && editable_is_litter(file)))
        e = ERR_OK;
    else if (leads_to_folder && is_skipped(p, &target))
        p->skipped_count++;
    else if (is_ignored(p, seen, S_ISDIR(s.st_mode)))
        omit(p, path, inner, leads_to_folder, OMITTED_IGNORED);
    else if (has_target && is_fleet_secret(path, &target, !S_ISLNK(s.st_mode)))
        omit(p, path, inner, leads_to_folder, OMITTED_SECRET);
    else if ((hidden = judge_hidden(p, path, leads_to_file, S_ISLNK(s.st_mode))))
        omit_hidden(p, path, inner, leads_to_folder, hidden);
    else if (S_ISDIR(s.st_mode))
        e = add_folder(p, path, inner, seen, depth + 1);
    else if (leads_to_file)
        e = add_file(p, path, inner, &target);
    else
        omit(p, path, inner, leads_to_folder, leads_to_folder ? OMITTED_FOLDER_LINK : OMITTED_SPECIAL);
    p->hidden_depth -= leads_to_folder && *file == '.';
    free(path);
    free(inner);
    free(seen);
    return e;
}

static enum err add_folder(struct packing *p, const char *path, const char *name, const char *from_top, int depth)
{
    DIR           *stream = depth > DEPTH_MAX ? NULL : opendir(path);
    char          *ignored = join(path, ".gitignore"), *base = *from_top ? join(from_top, "") : xstrdup("");
    size_t         met = p->list->count + p->skipped_count;
    struct dirent *entry;
    enum err       e = ERR_OK;

    buf_printf(&p->walked, "%s/%c", name, '\0');
    if (!stream)
        e = depth > DEPTH_MAX ? fault_set(p->why, ERR_PARAM, "%.300s is nested too deeply", path) : io_error(p, path);
    if (stream)
        e = ignore_read(&p->ignore, ignored, base, p->why);
    while (stream && !e && (entry = readdir(stream)))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            e = add_entry(p, path, entry->d_name, name, from_top, depth);
    /* Adds an empty folder, unless it only holds the output of `map`. That output appears during the first run, and
     * --resume would then see a different program. */
    if (*name && met == p->list->count + p->skipped_count)
        file_list_add(p->list, (struct sent_file){.name = join(name, ""), .path = xstrdup(path)});
    if (stream)
        closedir(stream);
    free(ignored);
    free(base);
    return e;
}

/* Reads the .gitignore files above an absolute path, from the folder that its first `top` bytes name. *seen: the path
 * relative to that folder; owned. */
static enum err read_above(struct packing *p, const char *real, size_t top, char **seen)
{
    enum err e = ERR_OK;

    for (size_t at = top; !e && real[at]; at += 1 + strcspn(real + at + 1, "/")) {
        char *file = xprintf("%.*s/.gitignore", (int)at, real);
        char *base =
            xprintf("%.*s%s", at > top ? (int)(at - top) - 1 : 0, real + top + (at > top), at > top ? "/" : "");

        e = ignore_read(&p->ignore, file, base, p->why);
        free(file);
        free(base);
    }
    *seen = xstrdup(real[top] ? real + top + 1 : "");
    return e;
}

/* The name in the archive: "./a//b" gives "a/b", "." and "a/.." give "", "../b" and "/a/b" give "b". */
static char *name_of(const char *path)
{
    struct buf  name = {0};
    const char *at = path;
    bool        is_outside = *path == '/';

    while (*at) {
        size_t len = strcspn(at, "/");

        if (len == 2 && memcmp(at, "..", 2) == 0) {
            is_outside = true;
            name.len = 0;
        } else if (len && !(len == 1 && *at == '.')) {
            if (is_outside)
                name.len = 0;
            buf_printf(&name, "%s%.*s", name.len ? "/" : "", (int)len, at);
        }
        at += len + (at[len] == '/');
    }
    return buf_detach(&name);
}

/* ".", "./" and the like. */
static bool is_dot(const char *path) { return *path == '.' && !path[strspn(path, "./")] && !strstr(path, ".."); }

static enum err add_named_folder(struct packing *p, const char *path, const char *name)
{
    char    *real = realpath(path, NULL), *from_top = NULL;
    enum err e = ERR_OK;

    if (!real)
        return io_error(p, path);
    if (is_dot(path))
        e = read_above(p, real, repository_root_length(real, strlen(real)), &from_top);
    p->top = real;
    p->is_venv_named = strstr(name, ".venv");
    if (!e)
        e = add_folder(p, path, name, from_top ? from_top : "", 0);
    ignore_free(&p->ignore);
    free(from_top);
    free(real);
    return e;
}

/* Adds a path of --with. name is taken. */
static enum err add_path(struct packing *p, const char *path, char *name)
{
    struct stat s;
    enum err    e;

    if (stat(path, &s))
        e = io_error(p, path);
    else if (is_fleet_secret(path, &s, false))
        e = fault_set(p->why, ERR_PARAM, SECRET_REFUSAL, path);
    else if (S_ISREG(s.st_mode)) /* a file named explicitly overrides .gitignore */
        e = add_file(p, path, name, &s);
    else if (S_ISDIR(s.st_mode))
        e = add_named_folder(p, path, name);
    else
        e = fault_set(p->why, ERR_PARAM, "%.300s is neither a file nor a folder", path);
    free(name);
    return e;
}

/* ---- editable installs ---- */

struct module {
    char       *real; /* owned: from editable_locate */
    const char *path; /* the end of `real` if it is below the working directory, else all of it */
    char       *name; /* owned: in the archive */
};

static char *join_below(const char *name, const char *below) { return *below ? join(name, below) : xstrdup(name); }

/* Returns (owned) the name that the outermost path of --with around the module gives it, or NULL. */
static char *name_within_paths(const struct packing *p, const char *module)
{
    const char *longest = NULL;
    char       *found = NULL;

    for (const char *const *path = p->paths; *path; path++) {
        char       *real = realpath(*path, NULL), *name = name_of(*path);
        const char *below = editable_below(real, module);

        if (below && (*below || !strcmp(basename(name), basename(module))) && (!longest || below < longest)) {
            free(found);
            found = join_below(name, below);
            longest = below;
        }
        free(real);
        free(name);
    }
    return found;
}

/* True if a file from elsewhere would be imported by the same name as the module at this relative path. */
static bool has_namesake(const struct packing *p, const char *path)
{
    size_t      len = (size_t)(basename(path) - path) + strcspn(basename(path), ".");
    struct stat s;

    for (const struct sent_file *entry = p->list->files; entry < p->list->files + p->list->count; entry++)
        if (!strncmp(entry->name, path, len) && strchr("./", entry->name[len]) &&
            (stat(entry->path, &s) || !is_same_file(&s, entry->name)))
            return true;
    return false;
}

/* Modules from one folder get the same number, and so stay beside each other. */
static char *name_apart(const char *const *modules, size_t index)
{
    const char *file = basename(modules[index]);
    size_t      len = (size_t)(file - modules[index]), first = 0;

    while (strncmp(modules[first], modules[index], len) != 0 || strchr(modules[first] + len, '/'))
        first++;
    return xprintf(EDITABLE_FOLDER "/%zu/%s", first + 1, file);
}

/* Sets path and name. A module keeps its place among the user's files if it has one, so paths from __file__ work. */
static void place_module(const struct packing *p, const char *const *modules, size_t index, struct module *m)
{
    char       *here = realpath(".", NULL);
    const char *below = editable_below(here, m->real);

    m->path = below && *below ? below : m->real;
    m->name = name_within_paths(p, m->real);
    if (!m->name)
        m->name = *m->path != '/' && !has_namesake(p, m->path) ? xstrdup(m->path) : name_apart(modules, index);
    free(here);
}

static bool is_in_ignored_folder(const struct packing *p, const char *from_top)
{
    char *folder = xstrdup(from_top), *slash;
    bool  is_found = false;

    while (!is_found && (slash = strrchr(folder, '/'))) {
        *slash = '\0';
        is_found = ignore_has(&p->ignore, folder, true);
    }
    free(folder);
    return is_found;
}

static enum err add_module_files(struct packing *p, const struct module *m, const struct stat *s)
{
    char    *seen;
    bool     is_folder = S_ISDIR(s->st_mode);
    enum err e = read_above(p, m->real, repository_root_length(m->real, 0), &seen);

    p->is_in_module = true;
    p->top = m->real;
    if (is_ignored(p, seen, is_folder) || (!editable_is_in_link_tree(m->real) && is_in_ignored_folder(p, seen)))
        omit(p, m->path, m->name, is_folder, OMITTED_IGNORED);
    else if (!e)
        e = is_folder ? add_folder(p, m->path, m->name, seen, 0) : add_file(p, m->path, m->name, s);
    p->is_in_module = false;
    ignore_free(&p->ignore);
    free(seen);
    return e;
}

/* A path of --with inside the module also goes to its place there, however it is spelled. */
static enum err add_paths_inside(struct packing *p, const struct module *m)
{
    char    *target = realpath(m->real, NULL);
    enum err e = ERR_OK;

    for (const char *const *path = p->paths; *path && !e; path++) {
        char       *real = editable_locate(*path);
        const char *below = real ? editable_below(m->real, real) : NULL;

        if (real && !below)
            below = editable_below(target, real);
        if (below)
            e = add_path(p, *path, join_below(m->name, below));
        free(real);
    }
    free(target);
    return e;
}

static enum err add_module(struct packing *p, const char *const *modules, size_t index)
{
    struct module m = {.real = editable_locate(modules[index])};
    struct stat   s;
    enum err      e;

    if (!m.real || stat(m.real, &s)) {
        e = io_error(p, modules[index]);
    } else {
        place_module(p, modules, index, &m);
        buf_printf(&p->import_list, "%.*s%c", (int)(basename(m.name) - m.name), m.name, '\0');
        e = add_module_files(p, &m, &s);
        if (!e)
            e = add_paths_inside(p, &m);
    }
    free(m.real);
    free(m.name);
    return e;
}

static enum err add_modules(struct packing *p, const char *const *modules)
{
    enum err e = ERR_OK;

    for (size_t i = 0; modules[i] && !e; i++)
        e = add_module(p, modules, i);
    if (e)
        return e;
    file_list_add(p->list, (struct sent_file){.name = xstrdup(EDITABLE_LIST),
                                              .path = xstrdup(""),
                                              .contents = xmemdup(p->import_list.data, p->import_list.len),
                                              .stamp.size = p->import_list.len});
    p->file_count++;
    return ERR_OK;
}

/* ---- conflicts ---- */

/* Returns a file that has the same name as a parent folder of name, or NULL. */
static const struct sent_file *find_conflict(const struct packing *p, const char *name)
{
    char                   *folder = xstrdup(name), *slash;
    const struct sent_file *found = NULL;

    while (!found && (slash = strrchr(folder, '/'))) {
        *slash = '\0';
        found = file_list_find(p->list, folder);
    }
    free(folder);
    return found;
}

static enum err refuse_conflict(struct packing *p, const struct sent_file *one, const struct sent_file *other)
{
    bool has_object = one->part == PART_OBJECT || other->part == PART_OBJECT;

    return fault_set(p->why, ERR_PARAM, "%.200s and %.200s would have the same name, %.200s; %s", one->path,
                     other->path, one->name,
                     has_object ? "leave one out, or name the prefix above the object"
                                : "start in a folder above both, and name them by relative paths");
}

static enum err check_entry(struct packing *p, size_t index)
{
    const struct sent_file *entry = &p->list->files[index], *other = find_conflict(p, entry->name);
    struct stat             s;

    if (other)
        return refuse_conflict(p, other, entry);
    if (!index || strcmp(entry->name, entry[-1].name) != 0 || entry->contents || sent_file_is_folder(entry))
        return ERR_OK;
    if (!strcmp(entry->path, entry[-1].path) || (stat(entry->path, &s) == 0 && is_same_file(&s, entry[-1].path)))
        return ERR_OK;
    return refuse_conflict(p, &entry[-1], entry);
}

static void drop_repeated(struct file_list *list)
{
    size_t kept = 0;

    for (size_t i = 0; i < list->count; i++) {
        if (kept && !list->files[i].contents && !strcmp(list->files[i].name, list->files[kept - 1].name))
            sent_file_fini(&list->files[i]);
        else
            list->files[kept++] = list->files[i];
    }
    list->count = kept;
}

/* True if a name that one path omitted was included by another. */
static bool is_sent(const void *ctx, const char *name)
{
    const struct packing *p = ctx;
    bool                  is_found = file_list_find(p->list, name) != NULL;

    for (size_t at = 0; !is_found && !*basename(name) && at < p->walked.len; at += strlen(p->walked.data + at) + 1)
        is_found = strcmp(p->walked.data + at, name) == 0;
    return is_found;
}

bool pack_is_address(const char *path) { return object_has_scheme(path) && access(path, F_OK) != 0; }

enum err pack_list(const char *const *paths, const char *const *modules, const char *const *skipped,
                   struct file_list *list, struct buf *notice, struct fault *why)
{
    struct packing p = {.list = list, .file_count = list->count, .paths = paths, .skipped = skipped, .why = why};
    enum err       e = ERR_OK;

    for (; *paths && !e; paths++)
        if (!pack_is_address(*paths))
            e = add_path(&p, *paths, name_of(*paths));
    if (!e && modules && *modules)
        e = add_modules(&p, modules);
    file_list_sort(list);
    if (!e)
        omitted_print(&p.omitted, is_sent, &p, notice);
    if (!e && !p.file_count && !p.has_left_hidden)
        e = fault_set(why, ERR_PARAM, "there is no file to send; %s",
                      notice->len ? "what .gitignore leaves out is not sent" : "leave out --with");
    for (size_t i = 0; i < list->count && !e; i++)
        e = check_entry(&p, i);
    drop_repeated(list);
    buf_free(&p.walked);
    buf_free(&p.import_list);
    tracked_free(&p.tracked);
    omitted_free(&p.omitted);
    return e;
}

/* ---- times ---- */

static bool has_build_file(const struct file_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        for (size_t k = 0; k < sizeof build_files / sizeof *build_files; k++)
            if (strcmp(basename(list->files[i].name), build_files[k]) == 0)
                return true;
    return false;
}

static int compare_times(const struct sent_file *a, const struct sent_file *b)
{
    struct timespec x = a->stamp.modified, y = b->stamp.modified;

    return x.tv_sec != y.tv_sec ? (x.tv_sec > y.tv_sec) - (x.tv_sec < y.tv_sec) : (int)(x.tv_nsec - y.tv_nsec);
}

/* Among equal times, data is first. */
static int by_time(const void *one, const void *other)
{
    const struct sent_file *a = one, *b = other;
    int                     order = compare_times(a, b);

    return order ? order : b->part - a->part;
}

/* Assigns timestamps a second apart in the order of the real ones, so that make rebuilds what it would rebuild here.
 * Real times would change the program's hash after an undone edit, and tar stores only whole seconds. Data gets the
 * next multiple of a larger step, which an edit of another file rarely changes. */
static void set_build_times(struct file_list *list)
{
    uint32_t seconds = 0;

    qsort(list->files, list->count, sizeof *list->files, by_time);
    for (size_t i = 0; i < list->count; i++) {
        struct sent_file *file = &list->files[i];

        if (!i || compare_times(file - 1, file))
            seconds += file->part > PART_PROGRAM ? DATA_STEP_SECONDS - seconds % DATA_STEP_SECONDS : i > 0;
        file->mtime = YEAR_2000 + seconds;
    }
    file_list_sort(list);
}

/* Whether the file is older than the data whose name it extends, as x.bam.bai does with x.bam. */
static bool is_stale_index(const struct file_list *list, const struct sent_file *file)
{
    const char             *dot = strrchr(file->name, '.');
    char                   *stem = xprintf("%.*s", dot ? (int)(dot - file->name) : 0, file->name);
    const struct sent_file *data = file_list_find(list, stem);

    free(stem);
    return data && data->part > PART_PROGRAM && compare_times(file, data) < 0;
}

static bool has_rank(const struct sent_file *file) { return file->part == PART_PROGRAM && !sent_file_is_folder(file); }

/* All data has one place in the order: that of its oldest file, but after every stale index. Returns the latest file
 * before that place, or NULL. */
static const struct sent_file *last_before_data(const struct file_list *list)
{
    const struct sent_file *end = list->files + list->count, *oldest = NULL, *last = NULL;

    for (const struct sent_file *file = list->files; file < end; file++)
        if (file->part > PART_PROGRAM && (!oldest || compare_times(file, oldest) < 0))
            oldest = file;
    for (const struct sent_file *file = list->files; oldest && file < end; file++)
        if (has_rank(file) && (!last || compare_times(file, last) > 0) &&
            (compare_times(file, oldest) < 0 || is_stale_index(list, file)))
            last = file;
    return last;
}

/* See time_order.h. */
static void set_ranks(struct file_list *list)
{
    const struct sent_file *last = last_before_data(list), *later = NULL;
    uint32_t                rank = 0;

    for (struct sent_file *file = list->files; file < list->files + list->count; file++)
        if (has_rank(file))
            file->mtime = last && compare_times(file, last) <= 0 ? ORDER_BEFORE_DATA : ORDER_AFTER_DATA;
    qsort(list->files, list->count, sizeof *list->files, by_time);
    for (size_t i = list->count; i--;) {
        struct sent_file *file = &list->files[i];

        if (!has_rank(file))
            continue;
        rank += later && compare_times(file, later);
        file->mtime += rank;
        later = file;
    }
    file_list_sort(list);
}

/* An index that is data has no rank. */
static void note_stale_data(const struct file_list *list, struct buf *notice)
{
    const char *first = NULL;
    size_t      count = 0;

    for (const struct sent_file *file = list->files; file < list->files + list->count; file++)
        if (file->part > PART_PROGRAM && is_stale_index(list, file) && fnmatch(COPY_NAMES, file->name, FNM_EXTMATCH))
            first = count++ ? first : file->name;
    if (!first)
        return;
    buf_printf(notice, "%s is older than %.*s", first, (int)(strrchr(first, '.') - first), first);
    if (count > 1)
        buf_printf(notice, " (%zu such pairs)", count);
    buf_text(notice, ", which jobs cannot see because large data has no times; if it is out of date, make it again");
}

/* Ranks give all data one place. */
static bool has_several_data(const struct file_list *list)
{
    size_t count = 0;

    for (size_t i = 0; i < list->count; i++)
        count += list->files[i].part > PART_PROGRAM;
    return count > 1;
}

void pack_order_times(struct file_list *list, bool collects, struct buf *notice)
{
    if (has_build_file(list) || (list->needs_times && has_several_data(list))) {
        set_build_times(list);
    } else if ((collects || list->needs_times) && list->count) {
        set_ranks(list);
        note_stale_data(list, notice);
    }
}
