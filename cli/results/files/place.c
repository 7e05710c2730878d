/* SPDX-License-Identifier: Apache-2.0 */
/* place.c - writes each file under a temporary name, then renames it to the first name that it may have. */
#include "cli/results/files/place.h"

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
    [RENAME_TWO_RUNS] = {"was written more than once, with different contents",
                         "Give each run its own file names, or its own folder: --collect 'runs/{index}'. Runs share a "
                         "file only with --in-place"},
    [RENAME_LOCAL_FILE] = {"differs from what was sent or last collected",
                           "Move it away to get the run's file in its place"},
    [RENAME_READ_ONLY] = {"is read-only", "Make it writable to have it replaced"},
    [NO_FOLDER] = {"is a file, or a link that --collect does not follow",
                   "Move it away, collect into another folder, or use --in-place"},
    [LOCAL_LINK] = {"is a link, which --collect does not write through",
                    "Copy the run's file to the link's target, or use --in-place"},
    [RENAME_KEPT_COPY] = {"is from an earlier conflict", "Delete the copies that you do not need"},
    [RENAME_PARTIAL] = {"has text that earlier calls appended, which this run did not get",
                        "Join the parts, or send the file with --with"},
    [RENAME_CHANGED] = {"was changed by another job after it was sent to this one",
                        "Merge them; jobs that overlap need their own file names"},
};

static const char *const replaced_writers[] = {
    [REPLACE_EARLIER_JOB] = "an earlier job",
    [REPLACE_OTHER_COMMAND] = "another command line",
    [REPLACE_NEWER_JOB] = "a newer job",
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
static char *candidate(const struct place *p, const char *name, int attempt)
{
    const char *dot = strrchr(name, '.'), *extension = dot && dot != name && strlen(dot) <= EXTENSION_MAX ? dot : "";
    size_t      stem = strlen(name) - strlen(extension);
    char        end[NAME_MAX];

    if (!attempt)
        return xprintf("%s%s", p->parent.data, name);
    if (attempt == 1)
        snprintf(end, sizeof end, ".run-%lld%s", (long long)p->run, extension);
    else
        snprintf(end, sizeof end, ".run-%lld-%d%s", (long long)p->run, attempt, extension);
    if (stem > NAME_MAX - strlen(end)) {
        stem = NAME_MAX - strlen(end);
        stem -= text_unfinished(name, stem);
    }
    return xprintf("%s%.*s%s", p->parent.data, (int)stem, name, end);
}

static void report_conflict(struct place *p, unsigned trouble, const char *name, const char *path)
{
    if (is_first(p, trouble))
        remark(&p->cli->patience,
               "%s%s%s %s, so both are kept: that of run %lld is %s, and likewise for any others. %s", p->folder,
               below_root(p, p->parent.data), name, conflicts[trouble].cause, (long long)p->run, strrchr(path, '/') + 1,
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
        char *path = candidate(p, name, attempt);

        real = try_folder(p, path);
        p->is_renamed |= attempt > 0;
        if (real && attempt)
            report_conflict(p, NO_FOLDER, name, path);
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

static void name_temporary(struct place *p)
{
    char id[JOB_ID_BYTES];

    job_id_new(id);
    p->temporary = xprintf("%s.millrace-%s", p->parent.data, id);
}

static void open_file(struct place *p)
{
    char       *path = candidate(p, base_name(p), 0);
    mode_t      mode = (p->is_executable ? 0777 : 0666) & ~p->closed;
    struct stat st;

    if (!lstat(path, &st)) /* the new version of a private file is private from its first byte */
        mode &= st.st_mode | S_IRWXU;
    free(path);
    name_temporary(p);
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
        name_temporary(p);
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
    p->is_renamed = false;
}

/* ---- the final name ---- */

/* One name that the current file may get. */
struct attempt {
    const char         *path, *digest, *sent;
    struct ledger_entry wanted, stored;
};

/* Compares the file that last got this name with the current one; 0 also if it came from another source. */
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
    if (ledger_is_newer(&a->stored.job, &a->wanted.job))
        return BY_NEWER_JOB;
    return ledger_is_other_command(&a->stored.job, &a->wanted.job) ? BY_OTHER_COMMAND : BY_EARLIER_JOB;
}

/* local and st: the digest and status of what has the name. */
static struct file_facts facts_of(const struct place *p, const struct attempt *a, const char *local,
                                  const struct stat *st)
{
    struct file_facts f = {.contents = CONTENTS_OTHER,
                           .opened = p->is_link ? OPENED_TO_REWRITE : OPENED_UNKNOWN,
                           .is_writable = st->st_mode & S_IWUSR,
                           .is_renamed = p->is_renamed};
    struct stat       ours;

    if (!strcmp(local, a->digest))
        f.contents = st->st_size ? CONTENTS_EQUAL : CONTENTS_BOTH_EMPTY;
    else if (!lstat(p->temporary, &ours) && ours.st_size > st->st_size)
        f.contents = CONTENTS_LONGER;
    if (*a->sent)
        f.sent = !strcmp(local, a->sent) ? SENT_LOCAL : SENT_OTHER;
    if (ledger_has_digest(&a->stored, local)) {
        f.writer = writer_of(a);
        f.origin = a->stored.origin;
        f.had_appends = ledger_has_appends(&a->stored);
    }
    return f;
}

/* replace_file would give the old mode to a link's target, or to a file that must be more private. */
static int replace(const struct place *p, const char *path, mode_t old_mode)
{
    if (p->is_link || old_mode & p->closed)
        return rename(p->temporary, path) ? errno : 0;
    return replace_file(p->temporary, path);
}

/* Whether the first bytes of the current file have this digest. */
static bool has_start(const struct place *p, const char *digest, off_t size)
{
    char start[SHA256_HEX_BYTES];

    ledger_digest_start(p->temporary, (uint64_t)size, start);
    return !strcmp(start, digest);
}

/* Says what may be lost although the file has its own name. */
static void report_loss(struct place *p, enum verdict v)
{
    if (v == KEEP_EQUAL_APPENDS && is_first(p, v))
        remark(&p->cli->patience,
               "several runs added the same text to their copies of %s%s, which has it only once. Let them print it, "
               "give each run its own file, or use --in-place",
               p->folder, p->path);
    if (verdict_replaces(v) && v != REPLACE && is_first(p, REPLACE))
        remark(&p->cli->patience,
               "%s%s came from %s and is now replaced, as further files may be. To keep both, collect each into its "
               "own folder%s",
               p->folder, p->path, replaced_writers[v],
               v == REPLACE_NEWER_JOB || p->is_from_out
                   ? ""
                   : "; to append to a file, send it with --with, one job at a time");
}

/* An equal file that the run has written again, such as a stamp of make, gets a new time. Only once in a sweep: what
 * earlier runs have made from it must stay newer. */
static void touch_equal(struct place *p, const struct attempt *a, const struct file_facts *f, mode_t mode)
{
    bool is_chmod =
        f->sent == SENT_LOCAL && (p->is_executable != ((mode & S_IXUSR) != 0) || p->closed != tar_closed(mode));
    bool is_recent = f->writer == BY_SAME_RUN || f->writer == BY_OTHER_RUN || f->writer == BY_NEWER_JOB;

    if (S_ISREG(mode) && f->is_writable && !is_chmod && !is_recent &&
        !utimensat(AT_FDCWD, a->path, NULL, AT_SYMLINK_NOFOLLOW)) {
        torn_mark(a->path, a->digest);
        times_add(&p->times, a->path, a->digest, p->worker_ns);
    }
}

static enum verdict take_existing(struct place *p, struct attempt *a)
{
    char              local[SHA256_HEX_BYTES];
    struct stat       st = {0};
    struct file_facts f;
    enum verdict      v;
    bool              is_extension;

    ledger_digest(a->path, local);
    p->error = interrupt_count() ? EINTR : lstat(a->path, &st) ? errno : 0;
    if (p->error)
        return KEEP;
    f = facts_of(p, a, local, &st);
    is_extension = f.sent == SENT_LOCAL && f.contents == CONTENTS_LONGER && has_start(p, local, st.st_size);
    if (p->is_from_out && f.sent == SENT_LOCAL && f.writer != BY_USER && !is_extension)
        f.sent = SENT_NONE;
    v = f.is_writable && !p->is_link && torn_is_part_of(a->path, local, p->temporary) ? REPLACE : verdict_of(&f);
    a->wanted.origin = (unsigned char)verdict_origin(&f, is_extension);
    if (verdict_replaces(v))
        p->error = replace(p, a->path, st.st_mode);
    if (verdict_renames(v) || p->error)
        return v;
    report_loss(p, v);
    if (!verdict_replaces(v))
        touch_equal(p, a, &f, st.st_mode);
    if (p->is_executable && S_ISREG(st.st_mode) && !(st.st_mode & S_IXUSR))
        (void)chmod(a->path, (st.st_mode | (st.st_mode & 0444) >> 2) & ~p->closed);
    close_to_others(a->path, p->closed);
    return v;
}

static enum verdict try_name(struct place *p, const char *path, const char *digest, const char *sent)
{
    struct attempt a = {
        .path = path, .digest = digest, .sent = sent, .wanted = ledger_entry(path, digest, p->source, p->writer)};
    enum verdict v;

    a.wanted.job = p->job;
    a.stored = ledger_lock(&p->ledger, &a.wanted);
    p->error = paths_rename_new(AT_FDCWD, p->temporary, AT_FDCWD, path) ? errno : 0;
    v = p->error == EEXIST ? take_existing(p, &a) : REPLACE;
    if (verdict_replaces(v) && !p->error && !p->is_link)
        times_add(&p->times, path, digest, p->worker_ns);
    /* Of runs with equal files the first stays the writer, so that the successor of a later one cannot replace it. */
    if (!verdict_renames(v) && !p->error && !(ledger_has_digest(&a.stored, digest) && compare_writers(&a) < 0))
        ledger_write(&p->ledger, &a.wanted);
    ledger_unlock(&p->ledger);
    return v;
}

static void choose_name(struct place *p, const char *digest, const char *sent)
{
    char        *path = candidate(p, base_name(p), 0);
    enum verdict cause = try_name(p, path, digest, sent), v = cause;
    struct stat  st;
    bool         is_local_link = cause == RENAME_LOCAL_FILE && !p->is_link && !lstat(path, &st) && S_ISLNK(st.st_mode);

    for (int attempt = 1; verdict_renames(v); attempt++) {
        free(path);
        path = candidate(p, base_name(p), attempt);
        p->is_renamed = true;
        v = try_name(p, path, digest, "");
    }
    if (!p->error && verdict_renames(cause))
        report_conflict(p, is_local_link ? LOCAL_LINK : (unsigned)cause, base_name(p), path);
    if (!p->error && !p->is_link) /* also an equal file that stays: its writer may have been killed */
        durable_add(path);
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
    char digest[SHA256_HEX_BYTES] = "";

    if (p->sum) {
        if (close(p->fd) && !p->error)
            p->error = errno;
        sha256_hex(p->sum, digest);
        torn_mark(p->temporary, digest);
        sha256_free(p->sum);
        p->sum = NULL;
    } else if (p->temporary) {
        ledger_digest(p->temporary, digest);
    }
    if (p->temporary && !p->error && !p->is_link && (!*sent || p->is_from_out))
        zarr_add_file(&p->arrays, p->parent.data, base_name(p), p->temporary);
    if (p->temporary && !p->error)
        choose_name(p, digest, sent);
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
