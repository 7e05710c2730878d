/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - see the header. The lines of a journal (map/core/journal.h):
 *
 *   millrace-map 1                                      the first line
 *   dataset   PATH
 *   target    KIND?QUERY CHOICE FILES PACKAGES VALUES   the last line counts; no CHOICE: all files
 *   file      INDEX SIZE MTIME_NS NAME BASE ETAG_HASH   to be done; once more: it changed
 *   limits    ATTEMPTS TIMEOUT_S                        of the jobs from here on; the last line counts
 *   session   WALL_MS                                   a client began to work
 *   group     ID SIZE NAME RETAIN GONE                  jobs from here on are of this group
 *   again     INDEX                                     failed or lost: to be done under another key
 *   done      INDEX STARTED_MS RUN_US WORKER BYTES OUTPUT TYPE
 *   failed    INDEX STARTED_MS RUN_US WORKER CODE DETAIL JOB CAUSE
 *   lost      1                                         a job has lost files that it wrote
 *   position  N                                         in the group's ends
 *
 * Earlier releases wrote nothing after CHOICE or FILES, a group's ID, BASE, OUTPUT and DETAIL.
 *
 * Losing the last lines costs work, never a result: a file that is not called
 * done is submitted under the same key, which gives the job that there is.
 */
#include "cli/map/core/state.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/map/core/journal.h"
#include "cli/replace.h"
#include "common/job/job.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define MAGIC "millrace-map"
#define VERSION "1"
#define GATHERED_MAX 65536 /* bytes */

/* ---- paths -------------------------------------------------------------------- */

static char *path_in(const struct state *st, const char *name) { return xprintf("%s/%s", st->home, name); }

void state_path_temporary(const struct state *st, const char *name, struct buf *out)
{
    buf_printf(out, "%s/tmp/%s", st->home, name);
    buf_append(out, "", 1);
}

void state_path_output(const struct state *st, const char *name, struct buf *out)
{
    buf_printf(out, "%s/%s", st->output, name);
    buf_append(out, "", 1);
}

/* mkdir -p. path ends with a slash. */
static enum err make_folders(const char *path, mode_t mode, struct fault *why)
{
    int error = paths_ensure_parents(path, 0, mode);

    return error ? fault_set(why, ERR_IO, "the folder %.160s cannot be made: %s", path, strerror(error)) : ERR_OK;
}

/* Others may be able to write the output folder, and these names are known in advance. */
static enum err check_links(const struct state *st, struct fault *why)
{
    static const char *const names[] = {"", "/tmp", "/lock", "/journal"};
    enum err                 e = ERR_OK;

    for (size_t i = 0; !e && i < sizeof names / sizeof *names; i++) {
        char *path = xprintf("%s%s", st->home, names[i]);

        if (replace_is_foreign_link(path))
            e = fault_set(why, ERR_IO, "%.140s " FOREIGN_LINK, path);
        free(path);
    }
    return e;
}

/* A reader could hold the lock, or test guesses against the digest of the variables. A group that may write the file
 * shares the run, and keeps its access. */
static void hide_from_readers(int fd)
{
    struct stat s;

    if (!fstat(fd, &s))
        (void)fchmod(fd, s.st_mode & 0777 & ~((~s.st_mode & (S_IWGRP | S_IWOTH)) << 1));
}

static void hide_values(const struct state *st)
{
    if (!st->is_dry && st->sources.values && *st->sources.values)
        hide_from_readers(st->journal_fd);
}

/* ---- what follows from a line, whether it is read or written ------------------- */

static void enter_session(struct state *st)
{
    struct buf text = {0};
    char      *request;

    target_put(st->target ? st->target : "", &st->limits, &text);
    request = buf_detach(&text);
    if (st->requests[0] && !strcmp(st->requests[0], request)) {
        free(request);
        return;
    }
    free(st->requests[STATE_REQUESTS - 1]);
    memmove(st->requests + 1, st->requests, (STATE_REQUESTS - 1) * sizeof *st->requests);
    st->requests[0] = request;
}

/* gone: the ascending indexes of files that get no place, each followed by a space. The journal has them, because a
 * repeated submit must have the same place. */
static void enter_group(struct state *st, struct plan *p, const struct state_group *group, const char *gone,
                        uint64_t at)
{
    uint32_t places = 0;

    st->group = *group;
    st->group.at = at;
    st->position = 0;
    for (size_t i = 0; i < p->count; i++) {
        char *end;
        bool  is_gone = strtoull(gone, &end, 10) == i && end > gone;

        gone = is_gone ? end : gone;
        plan_at(p, i)->place = plan_at(p, i)->state == PLAN_TO_DO && !is_gone ? ++places : 0;
    }
}

/* ---- reading -------------------------------------------------------------------- */

struct reader {
    struct state *st;
    struct plan  *plan;
    bool          is_ours; /* the first line is right */
};

static bool take_text(char **to, const char *text)
{
    char *copy = xstrdup(text); /* text may be *to */

    free(*to);
    *to = copy;
    return true;
}

/* A number of a line that names a file there is. */
static bool take_index(const struct reader *r, const struct journal_line *line, size_t *index)
{
    int64_t number;

    if (!journal_number(line->fields[1], &number) || number < 0 || (size_t)number >= r->plan->count)
        return false;
    *index = (size_t)number;
    return true;
}

static bool take_file(struct reader *r, const struct journal_line *line)
{
    int64_t index, size, mtime, etag_hash;

    if (!journal_number(line->fields[1], &index) || !journal_number(line->fields[2], &size) ||
        !journal_number(line->fields[3], &mtime) || index < 0 || (size_t)index > r->plan->count ||
        strlen(line->fields[4]) > PLAN_TEXT_MAX || strlen(line->fields[5]) > PLAN_TEXT_MAX)
        return false;
    if ((size_t)index == r->plan->count) {
        plan_add(r->plan, line->fields[4], (uint64_t)size, mtime);
    } else {
        struct plan_file *file = plan_at(r->plan, index);

        file->size = (uint64_t)size;
        file->mtime_ns = mtime;
        file->state = PLAN_TO_DO;
        file->is_changed = true;
        file->again++;
    }
    if (journal_number(line->fields[6], &etag_hash))
        plan_at(r->plan, (size_t)index)->etag_hash = (uint32_t)etag_hash;
    plan_set_base(r->plan, (size_t)index, line->fields[5]);
    return true;
}

static bool take_again(struct reader *r, const struct journal_line *line)
{
    size_t index;

    if (!take_index(r, line, &index))
        return false;
    plan_at(r->plan, index)->state = PLAN_TO_DO;
    plan_at(r->plan, index)->again++;
    return true;
}

static bool take_end(struct reader *r, const struct journal_line *line, enum plan_state state)
{
    size_t index;

    if (!take_index(r, line, &index) || line->count < 7)
        return false;
    plan_at(r->plan, index)->state = (uint8_t)state;
    plan_at(r->plan, index)->is_changed = false;
    plan_at(r->plan, index)->end_at = line->at;
    return true;
}

static bool take_group(struct reader *r, const struct journal_line *line)
{
    struct state_group group = {0};

    if (strlen(line->fields[1]) >= GROUP_BYTES || (*line->fields[2] && !journal_number(line->fields[2], &group.size)))
        return false;
    strcpy(group.id, line->fields[1]);
    snprintf(group.name, sizeof group.name, "%s", line->fields[3]);
    snprintf(group.retain, sizeof group.retain, "%s", line->fields[4]);
    enter_group(r->st, r->plan, &group, line->fields[5], line->at);
    return true;
}

static bool take_position(struct reader *r, const struct journal_line *line)
{
    int64_t number;

    if (!journal_number(line->fields[1], &number) || number < 0)
        return false;
    r->st->position = (uint64_t)number;
    return true;
}

static bool take_limits(struct reader *r, const struct journal_line *line)
{
    struct try_limits limits;

    if (!journal_number(line->fields[1], &limits.attempts) || !journal_number(line->fields[2], &limits.timeout_s))
        return false;
    r->st->limits = limits;
    return true;
}

static bool take_target(struct reader *r, const struct journal_line *line)
{
    struct sources *sources = &r->st->sources;

    return take_text(&r->st->target, line->fields[1]) && take_text(&r->st->choice, line->fields[2]) &&
           take_text(&sources->files, line->fields[3]) && take_text(&sources->packages, line->fields[4]) &&
           take_text(&sources->values, line->fields[5]);
}

static bool take_line(void *ctx, const struct journal_line *line)
{
    struct reader *r = ctx;
    const char    *word = line->fields[0];

    if (!r->is_ours)
        return r->is_ours = !strcmp(word, MAGIC) && !strcmp(line->fields[1], VERSION);
    if (!strcmp(word, "done"))
        return take_end(r, line, PLAN_DONE);
    if (!strcmp(word, "failed"))
        return take_end(r, line, PLAN_FAILED);
    if (!strcmp(word, "file"))
        return take_file(r, line);
    if (!strcmp(word, "position"))
        return take_position(r, line);
    if (!strcmp(word, "again"))
        return take_again(r, line);
    if (!strcmp(word, "group"))
        return take_group(r, line);
    if (!strcmp(word, "limits"))
        return take_limits(r, line);
    if (!strcmp(word, "dataset"))
        return take_text(&r->st->dataset, line->fields[1]);
    if (!strcmp(word, "target"))
        return take_target(r, line);
    if (!strcmp(word, "lost")) {
        r->st->has_lost_files = true;
        return true;
    }
    if (strcmp(word, "session") != 0)
        return false;
    enter_session(r->st);
    return true;
}

static enum err load(struct state *st, bool is_dry, struct plan *p, struct fault *why)
{
    struct reader r = {.st = st, .plan = p};
    char         *path = path_in(st, "journal");
    enum err      e = ERR_OK;

    st->journal_fd = open(path, (is_dry ? O_RDONLY : O_RDWR | O_APPEND) | O_CLOEXEC);
    if (st->journal_fd < 0) {
        if (errno != ENOENT)
            e = fault_set(why, ERR_IO, "%.180s cannot be opened: %s", path, strerror(errno));
        free(path);
        return e;
    }
    e = journal_read(st->journal_fd, take_line, &r, &st->size, why);
    if (!e && (!r.is_ours || !st->dataset || !st->target))
        e = fault_set(why, ERR_IO, "%.160s is no journal of this version of millrace", path);
    if (!e && !is_dry && ftruncate(st->journal_fd, (off_t)st->size))
        e = fault_set(why, ERR_IO, "%.180s cannot be cut: %s", path, strerror(errno));
    hide_values(st);
    st->session_at = st->size;
    free(path);
    return e;
}

/* ---- opening ---------------------------------------------------------------------- */

static enum err lock(struct state *st, struct fault *why)
{
    char    *path = path_in(st, "lock");
    char     owner[24] = "";
    enum err e = ERR_OK;

    st->lock_fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
    if (st->lock_fd >= 0)
        hide_from_readers(st->lock_fd);
    if (st->lock_fd < 0)
        e = fault_set(why, ERR_IO, "%.180s cannot be opened: %s", path, strerror(errno));
    else if (!flock(st->lock_fd, LOCK_EX | LOCK_NB)) {
        if (ftruncate(st->lock_fd, 0) || dprintf(st->lock_fd, "%d\n", (int)getpid()) < 0)
            e = fault_set(why, ERR_IO, "%.180s cannot be written: %s", path, strerror(errno));
    } else if (errno != EWOULDBLOCK)
        e = fault_set(why, ERR_IO, "%.180s cannot be locked: %s", path, strerror(errno));
    else {
        ssize_t got = pread(st->lock_fd, owner, sizeof owner - 1, 0);

        owner[got > 0 ? strcspn(owner, "\n") : 0] = '\0';
        e = fault_set(why, ERR_BUSY, "another client works on this output folder (pid %s)", *owner ? owner : "unknown");
    }
    free(path);
    return e;
}

void state_empty_temporaries(const struct state *st)
{
    char          *path = path_in(st, "tmp");
    DIR           *dir = opendir(path);
    struct dirent *entry;

    while (dir && (entry = readdir(dir)))
        if (entry->d_name[0] != '.')
            unlinkat(dirfd(dir), entry->d_name, 0);
    if (dir)
        closedir(dir);
    free(path);
}

enum err state_open(char *output, char *home, bool is_dry, struct state *st, struct plan *p, struct fault *why)
{
    struct buf inside = {0};
    char      *tmp;
    enum err   e;

    if (!home)
        buf_printf(&inside, "%s/" STATE_FOLDER, output);
    *st = (struct state){
        .output = output, .home = home ? home : buf_detach(&inside), .is_dry = is_dry, .lock_fd = -1, .journal_fd = -1};
    tmp = path_in(st, "tmp/");
    e = check_links(st, why);
    if (!e && !is_dry)
        e = make_folders(tmp, home ? 0700 : 0777, why); /* the state directory is private */
    if (!e && !is_dry)
        e = lock(st, why);
    if (!e)
        e = load(st, is_dry, p, why);
    free(tmp);
    return e;
}

void state_close(struct state *st)
{
    if (st->journal_fd >= 0)
        close(st->journal_fd);
    if (st->lock_fd >= 0)
        close(st->lock_fd); /* and with it the lock */
    free(st->output);
    free(st->home);
    free(st->dataset);
    free(st->target);
    free(st->choice);
    sources_fini(&st->sources);
    for (size_t i = 0; i < STATE_REQUESTS; i++)
        free(st->requests[i]);
    buf_free(&st->gathered);
    *st = (struct state){.lock_fd = -1, .journal_fd = -1};
}

static enum err rename_durably(const struct state *st, const char *from, const char *to, struct fault *why)
{
    char    *home = path_in(st, "");
    int      folder = open(home, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum err e = ERR_OK;

    if (fsync(st->journal_fd) || rename(from, to) || folder < 0 || fsync(folder))
        e = fault_set(why, ERR_IO, "%.180s cannot be written: %s", to, strerror(errno));
    if (folder >= 0)
        close(folder);
    free(home);
    return e;
}

static const char *or_empty(const char *text) { return text ? text : ""; }

static void put_target(struct state *st)
{
    hide_values(st);
    journal_put(&st->gathered, "target", st->target, or_empty(st->choice), or_empty(st->sources.files),
                or_empty(st->sources.packages), or_empty(st->sources.values), NULL);
}

enum err state_begin(struct state *st, const struct plan *p, struct fault *why)
{
    char    *draft = path_in(st, "tmp/journal"), *path = path_in(st, "journal");
    enum err e = ERR_OK;

    st->journal_fd = replace_create(draft, O_RDWR | O_APPEND, 0666);
    if (st->journal_fd < 0)
        e = fault_set(why, ERR_IO, "%.180s cannot be made: %s", draft, strerror(errno));
    journal_put(&st->gathered, MAGIC, VERSION, NULL);
    journal_put(&st->gathered, "dataset", st->dataset, NULL);
    put_target(st);
    st->size = st->gathered.len;
    for (size_t i = 0; !e && i < p->count; i++)
        state_note_file(st, p, i);
    if (!e)
        e = state_save(st, false, why);
    if (!e)
        e = rename_durably(st, draft, path, why);
    st->session_at = st->size;
    free(draft);
    free(path);
    return e;
}

void state_forget(const struct state *st)
{
    char *path = path_in(st, "journal");

    unlink(path);
    free(path);
}

/* ---- writing --------------------------------------------------------------------- */

#define NUMBER_BYTES 24

static const char *number(char text[NUMBER_BYTES], int64_t value)
{
    snprintf(text, NUMBER_BYTES, "%" PRId64, value);
    return text;
}

/* The line that was gathered at `from` counts. What cannot be written now stays, and state_save reports the error. */
static void gathered_from(struct state *st, size_t from)
{
    st->size += st->gathered.len - from;
    if (st->is_dry)
        st->gathered.len = 0;
    else if (st->gathered.len > GATHERED_MAX)
        (void)!state_save(st, false, &(struct fault){0});
}

static void note_number(struct state *st, const char *word, int64_t value)
{
    char   text[NUMBER_BYTES];
    size_t from = st->gathered.len;

    journal_put(&st->gathered, word, number(text, value), NULL);
    gathered_from(st, from);
}

void state_note_session(struct state *st, int64_t wall)
{
    enter_session(st);
    note_number(st, "session", wall);
}

void state_note_lost_files(struct state *st)
{
    if (!st->has_lost_files)
        note_number(st, "lost", 1);
    st->has_lost_files = true;
}

void state_note_choice(struct state *st, const char *choice)
{
    size_t from = st->gathered.len;

    take_text(&st->choice, choice);
    put_target(st);
    gathered_from(st, from);
}

static bool update(char **to, const char *text)
{
    return text && strcmp(text, or_empty(*to)) != 0 && take_text(to, text);
}

bool sources_update(struct sources *to, const struct sources *from)
{
    bool is_changed = update(&to->files, from->files);

    is_changed |= update(&to->packages, from->packages);
    return update(&to->values, from->values) || is_changed;
}

void sources_fini(struct sources *sources)
{
    free(sources->files);
    free(sources->packages);
    free(sources->values);
}

void state_note_target(struct state *st, const char *target, const struct sources *sources)
{
    size_t from = st->gathered.len;
    bool   is_changed = sources_update(&st->sources, sources);

    if (!update(&st->target, target) && !is_changed)
        return;
    put_target(st);
    gathered_from(st, from);
}

void state_note_limits(struct state *st, const struct try_limits *limits)
{
    char   texts[2][NUMBER_BYTES];
    size_t from = st->gathered.len;

    st->limits = *limits;
    journal_put(&st->gathered, "limits", number(texts[0], limits->attempts), number(texts[1], limits->timeout_s), NULL);
    gathered_from(st, from);
}

void state_note_file(struct state *st, const struct plan *p, size_t index)
{
    const struct plan_file *file = plan_at(p, index);
    const char             *base = plan_base(p, index);
    char                    texts[4][NUMBER_BYTES];
    size_t                  from = st->gathered.len;

    journal_put(&st->gathered, "file", number(texts[0], (int64_t)index), number(texts[1], (int64_t)file->size),
                number(texts[2], file->mtime_ns), plan_name(p, index), base ? base : "",
                file->etag_hash ? number(texts[3], file->etag_hash) : NULL, NULL);
    gathered_from(st, from);
}

void state_note_again(struct state *st, struct plan *p, size_t index)
{
    plan_at(p, index)->state = PLAN_TO_DO;
    plan_at(p, index)->again++;
    note_number(st, "again", (int64_t)index);
}

void state_note_group(struct state *st, struct plan *p, const struct state_group *group)
{
    char       size[NUMBER_BYTES];
    size_t     from = st->gathered.len;
    struct buf gone = {0};

    for (size_t i = 0; i < p->count; i++)
        if (plan_at(p, i)->state == PLAN_TO_DO && plan_at(p, i)->is_gone)
            buf_printf(&gone, "%zu ", i);
    enter_group(st, p, group, gone.len ? gone.data : "", st->size);
    journal_put(&st->gathered, "group", group->id, number(size, group->size), group->name, group->retain, gone.data,
                NULL); /* without such files, gone.data is NULL and ends the line */
    gathered_from(st, from);
    buf_free(&gone);
}

void state_note_position(struct state *st, uint64_t position)
{
    if (position == st->position)
        return;
    st->position = position;
    note_number(st, "position", (int64_t)position);
}

void state_note_end(struct state *st, struct plan *p, size_t index, const struct ending *end)
{
    char   texts[4][NUMBER_BYTES];
    size_t from = st->gathered.len;

    plan_at(p, index)->state = end->is_done ? PLAN_DONE : PLAN_FAILED;
    plan_at(p, index)->is_changed = false;
    plan_at(p, index)->end_at = st->size;
    number(texts[0], (int64_t)index);
    number(texts[1], end->started_ms);
    number(texts[2], end->run_us);
    if (end->is_done)
        journal_put(&st->gathered, "done", texts[0], texts[1], texts[2], end->worker,
                    number(texts[3], (int64_t)end->bytes), end->output, end->type, NULL);
    else
        journal_put(&st->gathered, "failed", texts[0], texts[1], texts[2], end->worker, end->code, end->detail,
                    end->job ? end->job : "", end->cause ? end->cause : "", NULL);
    gathered_from(st, from);
}

enum err state_save(struct state *st, bool is_durable, struct fault *why)
{
    enum err e = journal_append(st->journal_fd, &st->gathered, why);

    if (!e && is_durable && fdatasync(st->journal_fd))
        e = fault_set(why, ERR_IO, "the journal cannot be written: %s", strerror(errno));
    return e;
}

/* ---- looking back ------------------------------------------------------------------ */

bool state_read_end(const struct state *st, const struct plan *p, size_t index, struct buf *memory, struct ending *out)
{
    struct journal_line line;
    int64_t             bytes = 0;

    if (!journal_read_at(st->journal_fd, plan_at(p, index)->end_at, memory, &line))
        return false;
    *out = (struct ending){.is_done = !strcmp(line.fields[0], "done"), .worker = line.fields[4]};
    if (out->is_done) {
        out->output = line.fields[6];
        out->type = line.fields[7];
    } else {
        out->code = line.fields[5];
        out->detail = line.fields[6];
        out->job = line.fields[7];
        out->cause = line.fields[8];
    }
    if (!journal_number(line.fields[2], &out->started_ms) || !journal_number(line.fields[3], &out->run_us) ||
        (out->is_done && !journal_number(line.fields[5], &bytes)))
        return false;
    out->bytes = (uint64_t)bytes;
    return true;
}

const char *ending_cause(const struct ending *end) { return end->cause && *end->cause ? end->cause : end->detail; }

bool state_failed_job(const struct state *st, const struct plan *p, size_t index, char job[RECORD_ID_BYTES])
{
    struct buf    memory = {0};
    struct ending end;
    bool          is_found = *st->group.id && plan_at(p, index)->end_at > st->group.at &&
                    state_read_end(st, p, index, &memory, &end) && !end.is_done && job_id_is_valid(end.job);

    snprintf(job, RECORD_ID_BYTES, "%s", is_found ? end.job : "");
    buf_free(&memory);
    return is_found;
}

bool state_is_of_session(const struct state *st, const struct plan_file *file)
{
    return file->state != PLAN_TO_DO && file->end_at >= st->session_at;
}
