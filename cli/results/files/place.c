/* SPDX-License-Identifier: Apache-2.0 */
/* place.c - writes each file under a temporary name, then renames it to the first name that it may have. */
#include "cli/results/files/place.h"

#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/durable.h"
#include "cli/interrupt.h"
#include "cli/replace.h"
#include "cli/results/files/folders.h"
#include "cli/results/files/torn.h"
#include "cli/results/files/verdict.h"
#include "cli/results/remarks.h"
#include "common/job/collected.h"
#include "common/job/job.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "common/sys/paths.h"
#include "common/sys/tar.h"
#include "common/text.h"

#define FILE_BITS 20      /* of place.writer; an archive has fewer entries */
#define EXTENSION_MAX 100 /* bytes; a longer end of a name is no extension */

/* A trouble is a verdict, or one of these. */
enum { NO_FOLDER = VERDICT_COUNT, LOCAL_LINK, BAD_VALUE, BAD_LINK, NOT_WRITTEN };

static const struct {
    const char *cause, *remedy;
} conflicts[] = {
    [RENAME_TWO_RUNS] = {"was written by several runs, and is not whole",
                         "Give each run its own file names, or its own folder: --collect 'runs/{index}'. Runs share a "
                         "file only with --in-place"},
    [RENAME_LOCAL_FILE] = {"differs from what was sent or last collected",
                           "Move it away to get the run's file in its place"},
    [RENAME_READ_ONLY] = {"is read-only", "Make it writable to have it replaced"},
    [NO_FOLDER] = {"is a file, or a link that --collect does not follow",
                   "Move it away, collect into another folder, or use --in-place"},
    [LOCAL_LINK] = {"is a link, which --collect does not write through",
                    "Copy the run's file to the link's target, or use --in-place"},
    [RENAME_OTHER_COMMAND] = {"came from another command line",
                              "Move it away, or collect into another folder; to change it, send it with --with"},
    [RENAME_CHANGED] = {"was changed by another job after it was sent to this one",
                        "Merge them; jobs that overlap need their own file names"},
};

static bool is_first(struct place *p, unsigned trouble)
{
    unsigned before = p->told;

    p->told |= 1U << trouble;
    return p->told != before;
}

/* ---- names ---- */

static const char *below_root(const struct place *p, const char *path) { return path + strlen(p->root); }

/* Returns the path of a.csv, a.run-3.csv, a.run-3-2.csv and so on, for attempts from 0. Owned. */
static char *candidate(const struct place *p, const char *name, int64_t run, int attempt)
{
    const char *dot = strrchr(name, '.'), *extension = dot && dot != name && strlen(dot) <= EXTENSION_MAX ? dot : "";
    size_t      stem = strlen(name) - strlen(extension);
    char        end[NAME_MAX];

    if (!attempt)
        return xprintf("%s%s", p->parent.data, name);
    if (attempt == 1)
        snprintf(end, sizeof end, ".run-%lld%s", (long long)run, extension);
    else
        snprintf(end, sizeof end, ".run-%lld-%d%s", (long long)run, attempt, extension);
    if (stem > NAME_MAX - strlen(end)) {
        stem = NAME_MAX - strlen(end);
        stem -= text_unfinished(name, stem);
    }
    return xprintf("%s%.*s%s", p->parent.data, (int)stem, name, end);
}

static void report_conflict(struct place *p, unsigned trouble, int64_t run, const char *name, const char *path)
{
    p->has_conflict = true;
    if (is_first(p, trouble))
        remark(&p->cli->patience,
               "%s%s%s %s, so both are kept: that of run %lld is %s, and likewise for any others. %s", p->folder,
               below_root(p, p->parent.data), name, conflicts[trouble].cause, (long long)run, strrchr(path, '/') + 1,
               conflicts[trouble].remedy);
}

/* ---- folders ---- */

/* Returns the real path with a slash at the end (owned), or NULL with errno. */
static char *resolve(const char *path)
{
    char real[PATH_MAX];

    return realpath(path, real) ? xprintf("%s%s", real, real[1] ? "/" : "") : NULL;
}

static bool is_hidden_or_cache(const char *path)
{
    return collected_is_hidden(path, false) || collected_is_in_cache(path);
}

/* Hidden names and caches count as outside: a run must not reach .git/hooks through a link. */
static bool is_inside(const struct place *p, const char *real)
{
    return starts_with(real, p->root) && !is_hidden_or_cache(below_root(p, real));
}

/* Creates the folder if need be. Returns it as resolve does, or NULL if the name is taken, or after p->error is set. */
static char *try_folder(struct place *p, const char *path)
{
    struct stat st;
    char       *real;

    if (lstat(path, &st) && ((mkdir(path, 0777) && errno != EEXIST) || lstat(path, &st))) {
        p->error = errno;
        return NULL;
    }
    if (S_ISDIR(st.st_mode))
        return xprintf("%s/", path);
    real = resolve(path);
    if (real && is_inside(p, real) && !access(real, F_OK))
        return real;
    free(real);
    return NULL;
}

static void set_parent(struct place *p, const char *real)
{
    p->parent.len = 0;
    buf_printf(&p->parent, "%s", real);
}

static void enter_folder(struct place *p, const char *name)
{
    char *real = NULL;

    for (int attempt = 0; !real && !p->error; attempt++) {
        char *path = candidate(p, name, p->run, attempt);

        real = try_folder(p, path);
        if (real && attempt)
            report_conflict(p, NO_FOLDER, p->run, name, path);
        free(path);
    }
    if (real)
        set_parent(p, real);
    free(real);
}

/* Takes rights away, and never gives any. Not every file system has modes. */
static void close_to_others(const char *path, mode_t closed)
{
    struct stat st;

    if (closed && !lstat(path, &st) && !S_ISLNK(st.st_mode) && st.st_mode & closed)
        (void)chmod(path, st.st_mode & ~closed);
}

static const char *base_name(const struct place *p)
{
    const char *slash = strrchr(p->path, '/');

    return slash ? slash + 1 : p->path;
}

static void enter_parents(struct place *p)
{
    if (!p->root)
        p->error = folders_make(p->folder, 0777);
    if (!p->root && !p->error) {
        p->root = resolve(p->folder);
        p->error = p->root ? 0 : errno;
    }
    if (!p->root)
        return;
    set_parent(p, p->root);
    for (const char *part = p->path, *slash; (slash = strchr(part, '/')); part = slash + 1) {
        char *name = xmemdup(part, (size_t)(slash - part));

        enter_folder(p, name);
        free(name);
    }
}

/* Sets p->path, without empty parts, "." and "..". */
static void set_path(struct place *p, const char *path)
{
    struct buf clean = {0};
    bool       leads_out = *path == '/';

    for (size_t len; *path; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        leads_out |= span_is(path, len, "..");
        if (len && !span_is(path, len, "."))
            buf_printf(&clean, "%s%.*s", clean.len ? "/" : "", (int)len, span_is(path, len, "..") ? "__" : path);
    }
    p->path = buf_detach(&clean);
    if (leads_out && is_first(p, BAD_VALUE))
        remark(&p->cli->patience,
               "a value must not lead out of the folder of --collect, so run %lld writes %s%s; {index} or a "
               "base name such as {1/} avoids that",
               (long long)p->run, p->folder, p->path);
}

/* ---- the temporary file ---- */

/* Owned. */
static char *name_temporary(const struct place *p)
{
    char id[JOB_ID_BYTES];

    job_id_new(id);
    return xprintf("%s.millrace-%s", p->parent.data, id);
}

static void open_file(struct place *p)
{
    char       *path = candidate(p, base_name(p), p->run, 0);
    mode_t      mode = (p->is_executable ? 0777 : 0666) & ~p->closed;
    struct stat st;

    if (!lstat(path, &st)) /* the new version of a private file is private from its first byte */
        mode &= st.st_mode | S_IRWXU;
    free(path);
    p->temporary = name_temporary(p);
    p->fd = open(p->temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    p->error = p->fd < 0 ? errno : 0;
    p->sum = p->fd < 0 ? NULL : sha256_new();
}

/* Checks each start of the target that exists, because the rest may come later. untar allows ".." only at the start. */
static bool leads_out(const struct place *p, const char *target)
{
    char *path = xprintf("%s%s/", p->parent.data, target);
    bool  is_out = is_hidden_or_cache(target);

    for (char *slash; !is_out && (slash = strrchr(path + p->parent.len, '/'));) {
        char *real;

        *slash = '\0';
        real = resolve(path);
        is_out = real && !is_inside(p, real);
        free(real);
    }
    free(path);
    return is_out;
}

static void make_link(struct place *p, const char *target)
{
    if (!leads_out(p, target)) {
        p->temporary = name_temporary(p);
        p->error = symlink(target, p->temporary) ? errno : 0;
    } else if (is_first(p, BAD_LINK)) {
        remark(&p->cli->patience,
               "the link %s%s is left out, because %s is hidden or outside the folder; let the program copy the file",
               p->folder, p->path, target);
    }
}

static void forget_file(struct place *p)
{
    if (p->sum)
        close(p->fd);
    if (p->temporary)
        unlink(p->temporary);
    sha256_free(p->sum);
    free(p->temporary);
    free(p->path);
    p->temporary = p->path = NULL;
    p->sum = NULL;
    p->error = 0;
}

/* ---- the final name ---- */

/* A file under a temporary name: the current one, or that of another run which has to leave its name. */
struct arrival {
    char             *temporary;
    char              digest[SHA256_HEX_BYTES];
    const char       *sent; /* as for place_end */
    uint64_t          writer;
    struct ledger_job job;
    int64_t           worker_ns;
    mode_t            closed;
    bool              is_link, is_executable;
};

/* One name that it may get. */
struct attempt {
    const struct arrival *file;
    const char           *path, *sent;
    struct arrival       *displaced; /* receives the file that leaves the name; NULL: none may */
    struct ledger_entry   wanted, stored;
};

/* Compares the file that last got this name with the new one; 0 also if it came from another source. */
static int compare_writers(const struct attempt *a)
{
    return ledger_is_same_source(&a->stored, &a->wanted)
               ? memcmp(a->stored.writer, a->wanted.writer, sizeof a->wanted.writer)
               : 0;
}

static enum file_writer writer_of(const struct attempt *a)
{
    if (ledger_is_same_source(&a->stored, &a->wanted))
        return compare_writers(a) ? BY_OTHER_RUN : BY_SAME_RUN;
    return ledger_is_same_command(&a->stored.job, &a->wanted.job) ? BY_SAME_COMMAND : BY_OTHER_COMMAND;
}

/* local and st: the digest and status of what has the name. */
static struct file_facts facts_of(const struct place *p, const struct attempt *a, const char *local,
                                  const struct stat *st)
{
    struct file_facts f = {.contents = CONTENTS_OTHER, .is_writable = st->st_mode & S_IWUSR};

    if (!strcmp(local, a->file->digest))
        f.contents = st->st_size && !a->file->is_link ? CONTENTS_EQUAL : CONTENTS_NO_DATA;
    if (*a->sent)
        f.sent = !strcmp(local, a->sent) ? SENT_LOCAL : SENT_OTHER;
    if (ledger_has_digest(&a->stored, local) && a->stored.origin != ORIGIN_SHARED) {
        f.writer = writer_of(a);
        f.origin = a->stored.origin;
    }
    f.is_in_zarr = f.writer == BY_OTHER_RUN && zarr_contains(p->root, p->parent.data);
    return f;
}

/* replace_file would give the old mode to a link's target, or to a file that must be more private. */
static int replace(const struct arrival *file, const char *path, mode_t old_mode)
{
    if (file->is_link || old_mode & file->closed)
        return rename(file->temporary, path) ? errno : 0;
    return replace_file(file->temporary, path);
}

/* Whether the first bytes of the file have this digest. */
static bool has_start(const struct arrival *file, const char *digest, off_t size)
{
    char start[SHA256_HEX_BYTES];

    ledger_digest_start(file->temporary, (uint64_t)size, start);
    return !strcmp(start, digest);
}

/* An equal file that the run has written again, such as a stamp of make, gets a new time. Only once in a sweep: what
 * earlier runs have made from it must stay newer. */
static void touch_equal(struct place *p, const struct attempt *a, const struct file_facts *f, mode_t mode)
{
    const struct arrival *file = a->file;

    bool has_new_mode = file->is_executable != ((mode & S_IXUSR) != 0) || file->closed != tar_closed(mode);
    bool is_recent = f->writer == BY_SAME_RUN || f->writer == BY_OTHER_RUN ||
                     (f->writer != BY_USER && ledger_is_newer(&a->stored.job, &a->wanted.job));

    if (S_ISREG(mode) && f->is_writable && !(f->sent == SENT_LOCAL && has_new_mode) && !is_recent &&
        !utimensat(AT_FDCWD, a->path, NULL, AT_SYMLINK_NOFOLLOW)) {
        torn_mark(a->path, file->digest);
        if (file->temporary == p->temporary)
            times_add(&p->times, a->path, file->digest, file->worker_ns);
    }
}

/* Takes the file of another run from the name, and marks that as shared for the runs that follow. */
static void displace(struct place *p, struct attempt *a, const char *local, const struct stat *st)
{
    struct arrival *other = a->displaced;
    uint64_t        writer;

    memcpy(&writer, a->stored.writer, sizeof writer);
    *other = (struct arrival){.temporary = name_temporary(p),
                              .sent = "",
                              .writer = be64toh(writer),
                              .job = a->stored.job,
                              .closed = S_ISLNK(st->st_mode) ? 0 : tar_closed(st->st_mode),
                              .is_link = S_ISLNK(st->st_mode)};
    memcpy(other->digest, local, sizeof other->digest);
    p->error = rename(a->path, other->temporary) ? errno : 0;
    a->stored.origin = ORIGIN_SHARED;
    if (!p->error)
        ledger_write(&p->ledger, &a->stored);
}

static enum verdict take_existing(struct place *p, struct attempt *a)
{
    const struct arrival *file = a->file;
    char                  local[SHA256_HEX_BYTES];
    struct stat           st = {0};
    struct file_facts     f;
    enum verdict          v;
    bool                  is_extension, is_torn;

    ledger_digest(a->path, local);
    p->error = interrupt_count() ? EINTR : lstat(a->path, &st) ? errno : 0;
    if (p->error)
        return KEEP;
    f = facts_of(p, a, local, &st);
    is_extension = f.sent == SENT_LOCAL && f.contents == CONTENTS_OTHER && has_start(file, local, st.st_size);
    if (p->is_from_out && f.sent == SENT_LOCAL && f.writer != BY_USER && !is_extension)
        f.sent = SENT_NONE;
    is_torn = f.is_writable && !file->is_link && torn_is_part_of(a->path, local, file->temporary);
    v = is_torn ? REPLACE : verdict_of(&f);
    a->wanted.origin = (unsigned char)verdict_origin(&f, v, is_extension);
    if (verdict_replaces(v))
        p->error = replace(file, a->path, st.st_mode);
    else if (v == SHARE && a->displaced)
        displace(p, a, local, &st);
    if (verdict_renames(v) || p->error)
        return v;
    if (v == REPLACE_EARLIER && is_first(p, v))
        remark(&p->cli->patience,
               "%s%s is replaced, as are any other files that this command line has made before. To append to a file, "
               "send it with --with",
               p->folder, below_root(p, a->path));
    if (!verdict_replaces(v))
        touch_equal(p, a, &f, st.st_mode);
    if (file->is_executable && S_ISREG(st.st_mode) && !(st.st_mode & S_IXUSR))
        (void)chmod(a->path, (st.st_mode | (st.st_mode & 0444) >> 2) & ~file->closed);
    close_to_others(a->path, file->closed);
    return v;
}

/* displaced: as in struct attempt; only the file's own name has one. */
static enum verdict try_name(struct place *p, const struct arrival *file, const char *path, struct arrival *displaced)
{
    struct attempt a = {.file = file, .path = path, .sent = displaced ? file->sent : "", .displaced = displaced};
    enum verdict   v = SHARE;

    a.wanted = ledger_entry(path, file->digest, p->source, file->writer);
    a.wanted.job = file->job;
    a.stored = ledger_lock(&p->ledger, &a.wanted);
    if (a.stored.origin != ORIGIN_SHARED || !ledger_is_same_source(&a.stored, &a.wanted)) {
        p->error = paths_rename_new(AT_FDCWD, file->temporary, AT_FDCWD, path) ? errno : 0;
        v = p->error == EEXIST ? take_existing(p, &a) : REPLACE;
    }
    if (verdict_replaces(v) && !p->error && !file->is_link && file->temporary == p->temporary)
        times_add(&p->times, path, file->digest, file->worker_ns);
    /* Of runs with equal files the first stays the writer, so that the successor of a later one cannot replace it. */
    if (!verdict_renames(v) && !p->error && !(ledger_has_digest(&a.stored, file->digest) && compare_writers(&a) < 0))
        ledger_write(&p->ledger, &a.wanted);
    ledger_unlock(&p->ledger);
    if (!verdict_renames(v) && !p->error && !file->is_link) /* also an equal file: its writer may have been killed */
        durable_add(path);
    return v;
}

/* Gives the file the name of its run. trouble: why it does not get its own. */
static void rename_for_run(struct place *p, const struct arrival *file, unsigned trouble)
{
    int64_t      run = (int64_t)(file->writer >> FILE_BITS);
    char        *path = NULL, *taken = xstrdup(base_name(p));
    enum verdict v = SHARE;

    for (int attempt = 1; verdict_renames(v) && !p->error; attempt++) {
        free(path);
        path = candidate(p, base_name(p), run, attempt);
        v = try_name(p, file, path, NULL);
        if (trouble == SHARE && v > SHARE) {
            trouble = v;
            free(taken);
            taken = xstrdup(strrchr(path, '/') + 1);
        }
    }
    if (!p->error && trouble != SHARE)
        report_conflict(p, trouble, run, taken, path);
    else if (!p->error && is_first(p, SHARE))
        remark(&p->cli->patience,
               "several runs wrote %s%s, so each has its own: that of run %lld is %s, and likewise for any others. "
               "--collect 'runs/{index}' gives each run a folder instead",
               p->folder, p->path, (long long)run, strrchr(path, '/') + 1);
    free(taken);
    free(path);
}

static void choose_name(struct place *p, const struct arrival *file)
{
    char          *path = candidate(p, base_name(p), p->run, 0);
    struct arrival displaced = {0};
    enum verdict   v = try_name(p, file, path, &displaced);
    struct stat    st;
    bool           is_local_link = v == RENAME_LOCAL_FILE && !file->is_link && !lstat(path, &st) && S_ISLNK(st.st_mode);

    if (displaced.temporary) {
        rename_for_run(p, &displaced, SHARE);
        if (!p->error || paths_rename_new(AT_FDCWD, displaced.temporary, AT_FDCWD, path))
            unlink(displaced.temporary);
    }
    if (verdict_renames(v))
        rename_for_run(p, file, is_local_link ? LOCAL_LINK : (unsigned)v);
    free(displaced.temporary);
    free(path);
}

/* ---- the interface ---- */

void place_start_run(struct place *p, int64_t run, struct ledger_job job)
{
    p->job = job;
    p->run = run;
    p->writer = (uint64_t)run << FILE_BITS;
}

void place_end_run(struct place *p) { times_apply(&p->times); }

void place_begin(struct place *p, const char *path, const struct untar_entry *entry)
{
    p->writer++;
    p->worker_ns = entry->mtime * NS_PER_SECOND + entry->mtime_ns;
    p->is_executable = entry->type == UNTAR_FILE && entry->is_executable;
    p->is_link = entry->type == UNTAR_LINK;
    p->closed = p->is_link ? 0 : entry->closed;
    p->is_from_out = starts_with(entry->path, COLLECTED_OUT);
    set_path(p, path);
    enter_parents(p);
    if (p->error)
        return;
    if (entry->type == UNTAR_FOLDER)
        enter_folder(p, base_name(p));
    else if (entry->type == UNTAR_LINK)
        make_link(p, entry->target);
    else
        open_file(p);
    if (entry->type == UNTAR_FOLDER && !p->error && *below_root(p, p->parent.data)) /* before its files come */
        close_to_others(p->parent.data, p->closed);
}

void place_write(struct place *p, const char *bytes, size_t len)
{
    if (p->error)
        return;
    sha256_add(p->sum, bytes, len);
    p->error = io_write(p->fd, bytes, len) < len ? errno : 0;
}

void place_end(struct place *p, const char *sent)
{
    struct arrival file = {.temporary = p->temporary,
                           .sent = sent,
                           .writer = p->writer,
                           .job = p->job,
                           .worker_ns = p->worker_ns,
                           .closed = p->closed,
                           .is_link = p->is_link,
                           .is_executable = p->is_executable};

    if (p->sum) {
        if (close(p->fd) && !p->error)
            p->error = errno;
        sha256_hex(p->sum, file.digest);
        torn_mark(p->temporary, file.digest);
        sha256_free(p->sum);
        p->sum = NULL;
    } else if (p->temporary) {
        ledger_digest(p->temporary, file.digest);
    }
    if (p->temporary && !p->error && !p->is_link && (!*sent || p->is_from_out))
        zarr_add_file(&p->arrays, p->parent.data, base_name(p), p->temporary);
    if (p->temporary && !p->error)
        choose_name(p, &file);
    if (!p->error && (p->is_link || !p->temporary))
        durable_add(p->parent.data);
    p->failures += p->error != 0;
    if (p->error && !interrupt_count() && is_first(p, NOT_WRITTEN))
        remark(&p->cli->patience, "%s%s: %s", p->folder, p->path, strerror(p->error));
    forget_file(p);
}

void place_report_mixed_array(struct place *p)
{
    const char *array = zarr_find_mixed(&p->arrays, &p->ledger, p->source);

    p->has_conflict |= array != NULL;
    if (array)
        remark(&p->cli->patience,
               "the Zarr array %s%s mixes new files with older ones, so it may read as wrong numbers, as further "
               "arrays may. Move the store away and collect again, or collect into another folder",
               p->folder, below_root(p, array));
}

void place_fini(struct place *p)
{
    forget_file(p);
    zarr_fini(&p->arrays);
    ledger_close(&p->ledger);
    buf_free(&p->parent);
    free(p->root);
    free(p->folder);
}
