/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.c - reads the archive that common/job/collected.h describes. */
#include "cli/results/files/unpack.h"

#include <limits.h>
#include <stdlib.h>

#include "cli/client/job_objects.h"
#include "cli/interrupt.h"
#include "cli/results/files/folders.h"
#include "cli/results/remarks.h"
#include "common/job/collected.h"
#include "common/str.h"
#include "common/sys/quote.h"

enum content { IGNORED, PRINTED, SENT_DIGEST, REMOVED_PATH, UNSAVED_PATH, RUN_FILE };

struct reading {
    struct unpack     *unpack;
    const struct sink *printed;
    struct untar      *untar;
    struct buf         subfolder; /* the filled placeholders */
    struct buf         named;     /* the contents of a REMOVED_PATH or UNSAVED_PATH */
    enum content       content;   /* of the current entry */
    char               sent[SHA256_HEX_BYTES];
    bool               has_files;
    bool               is_stopped; /* the rest is not wanted */
    struct fault       why;
};

/* ---- the folder ---- */

/* The length of the folders before the first placeholder. */
static size_t fixed_length(const char *pattern)
{
    const char *slash = memrchr(pattern, '/', strcspn(pattern, "{"));

    return !values_has_placeholder(pattern) ? strlen(pattern) : slash ? (size_t)(slash + 1 - pattern) : 0;
}

/* Owned; ends with a slash. */
static char *fixed_folder(const char *pattern)
{
    int len = (int)fixed_length(pattern);

    return xprintf("%.*s%s", len, pattern, !len ? "./" : pattern[len - 1] == '/' ? "" : "/");
}

static enum outcome fill(const char *pattern, const struct job_values *job, struct buf *out)
{
    struct fault why;

    if (values_fill(pattern + fixed_length(pattern), job, out, &why))
        return give_up(EXIT_USAGE, "--collect: %s", why.detail);
    buf_printf(out, "%s", out->len ? "/" : "");
    return EXIT_OK;
}

static enum outcome check_folder(const char *pattern)
{
    char        *folder = fixed_folder(pattern);
    int          error = folders_check(folder);
    enum outcome o =
        error ? give_up(EXIT_LOCAL, "%s: %s; --collect needs a folder that you can write to", folder, strerror(error))
              : EXIT_OK;

    free(folder);
    return o;
}

enum outcome unpack_check(const char *pattern, const struct job_values *job)
{
    struct buf   filled = {0};
    enum outcome o;

    if (!pattern)
        return EXIT_OK;
    if (!*pattern || *pattern == '-' || is_object(pattern))
        return give_up(EXIT_USAGE, "--collect takes a local folder such as . or runs, not '%.80s'", pattern);
    o = job ? fill(pattern, job, &filled) : check_folder(pattern);
    buf_free(&filled);
    return o;
}

/* ---- entries ---- */

static void report_removed(struct unpack *u, const struct buf *path)
{
    if (u->pattern && path->len && !u->has_told_removed) {
        remark(&u->place.cli->patience,
               "runs have removed files that were sent, such as %.*s. The local files stay: delete them here, or they "
               "mix with the new ones. With --in-place, runs remove the local files",
               (int)path->len, path->data);
        u->has_told_removed = true;
    }
}

static void report_unsaved(struct unpack *u, const struct buf *path)
{
    if (path->len && !u->has_told_unsaved) {
        remark(&u->place.cli->patience,
               "run %lld resumed from a checkpoint that lacked its change to %.*s, so its result is not valid. Each "
               "attempt gets removed sent files again, and lacks hidden files and some links: record progress in "
               "{state}, and write scratch files to $TMPDIR",
               (long long)u->place.run, (int)path->len, path->data);
        u->has_told_unsaved = true;
    }
}

/* Our workers name hidden files in the record and do not send them, but the client does not rely on that. */
static void report_hidden(struct unpack *u, const char *path)
{
    if (u->pattern && !starts_with(path, COLLECTED_OWN) && !u->has_told_hidden) {
        remark(&u->place.cli->patience, "%s is left out; " REMEDY_FOR_HIDDEN, path);
        u->has_told_hidden = true;
    }
}

static enum err on_end(void *ctx, struct fault *why)
{
    struct reading *r = ctx;

    (void)why;
    if (r->content == RUN_FILE)
        place_end(&r->unpack->place, r->sent);
    if (r->content == REMOVED_PATH)
        report_removed(r->unpack, &r->named);
    if (r->content == UNSAVED_PATH)
        report_unsaved(r->unpack, &r->named);
    r->named.len = 0;
    if (r->content != SENT_DIGEST)
        *r->sent = '\0';
    r->content = IGNORED;
    return ERR_OK;
}

static void begin_file(struct reading *r, const char *name, const struct untar_entry *entry)
{
    char *path;

    r->has_files = true;
    r->is_stopped |= !r->unpack->pattern || interrupt_count();
    if (r->is_stopped)
        return;
    path = xprintf("%s%s", r->subfolder.data, name);
    place_begin(&r->unpack->place, path, entry);
    r->content = RUN_FILE;
    free(path);
}

static enum err on_begin(void *ctx, const struct untar_entry *entry, struct fault *why)
{
    struct reading *r = ctx;
    const char     *name = entry->path + (starts_with(entry->path, COLLECTED_OUT) ? strlen(COLLECTED_OUT) : 0);

    if (entry->type == UNTAR_HARD_LINK)
        return fault_set(why, ERR_BODY, "the archive has a hard link");
    if (r->printed && !strcmp(entry->path, COLLECTED_RESULT)) {
        r->content = PRINTED;
        r->unpack->has_output |= entry->size > 0;
    } else if (!strcmp(entry->path, COLLECTED_SENT) && entry->size < sizeof r->sent) {
        r->content = SENT_DIGEST;
        memset(r->sent, 0, sizeof r->sent);
    } else if (!strcmp(entry->path, COLLECTED_REMOVED) && entry->size < PATH_MAX) {
        r->content = REMOVED_PATH;
    } else if (!strcmp(entry->path, COLLECTED_UNSAVED) && entry->size < PATH_MAX) {
        r->content = UNSAVED_PATH;
    } else if (*name && !collected_is_in_cache(name)) {
        if (collected_is_hidden(name, entry->type == UNTAR_FILE))
            report_hidden(r->unpack, name);
        else
            begin_file(r, name, entry);
    }
    return entry->type == UNTAR_FILE ? ERR_OK : on_end(r, why);
}

static enum err on_bytes(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct reading *r = ctx;

    (void)why;
    if (r->content == PRINTED)
        r->is_stopped |= !r->printed->take(r->printed->ctx, bytes, len);
    else if (r->content == SENT_DIGEST)
        memcpy(r->sent + strlen(r->sent), bytes, len);
    else if (r->content == REMOVED_PATH || r->content == UNSAVED_PATH)
        buf_append(&r->named, bytes, len);
    else if (r->content == RUN_FILE)
        place_write(&r->unpack->place, bytes, len);
    return ERR_OK;
}

static bool feed(void *ctx, const char *bytes, size_t len)
{
    struct reading *r = ctx;

    return !untar_feed(r->untar, bytes, len, &r->why) && !r->is_stopped;
}

/* ---- jobs ---- */

void unpack_init(struct unpack *u, struct cli *cli, const char *pattern, const char *source, const char *command)
{
    *u = (struct unpack){.pattern = pattern,
                         .command = command,
                         .place = {.cli = cli, .folder = pattern ? fixed_folder(pattern) : NULL, .source = source}};
}

void unpack_fini(struct unpack *u) { place_fini(&u->place); }

bool unpack_is_archive(const json_t *job)
{
    return json_is_true(json_object_get(job, "collected")) ||
           !strcmp(text_of(json_object_get(job, "result"), "content_type"), COLLECTED_TYPE);
}

/* A run of a sweep is known by the sweep's command and its values, a single job by its arguments. */
static struct ledger_job identify(const struct unpack *u, const json_t *job)
{
    const json_t *args = count_of(job, "index") ? NULL : json_object_get(json_object_get(job, "params"), "arg");
    char *words = json_dumps(*u->command ? json_object_get(job, "values") : args, JSON_ENCODE_ANY | JSON_SORT_KEYS);
    char *command = words ? xprintf("%s\n%s", u->command, words) : NULL;
    struct ledger_job known = ledger_job(u->place.source, command);

    free(command);
    free(words);
    return known;
}

/* printed NULL: it is the archive beside the result. */
static enum outcome read_archive(struct unpack *u, const json_t *job, int64_t number, const struct buf *archive,
                                 const struct sink *printed)
{
    static const struct untar_callbacks callbacks = {on_begin, on_bytes, on_end};
    struct job_values                   values = {json_object_get(job, "values"), number, u->command};
    struct reading                      r = {.unpack = u, .printed = printed};
    enum outcome                        o = u->pattern ? fill(u->pattern, &values, &r.subfolder) : EXIT_OK;

    r.untar = untar_new(&callbacks, &r);
    place_start_run(&u->place, number, identify(u, job));
    if (!o && archive)
        (void)feed(&r, archive->data, archive->len);
    else if (!o)
        o = job_stream(u->place.cli, text_of(job, "id"), printed ? "/result" : "/files", &(struct sink){feed, &r});
    place_end_run(&u->place);
    if (!o && interrupt_count())
        o = EXIT_INTERRUPTED;
    if (!o && !r.is_stopped && (r.why.err || untar_end(r.untar, &r.why)))
        o = give_up(EXIT_AWAY, "the gateway sent a damaged result: %s (job %s)", r.why.detail, text_of(job, "id"));
    u->with_files += r.has_files;
    untar_free(r.untar);
    buf_free(&r.subfolder);
    buf_free(&r.named);
    return o;
}

enum outcome unpack_job(struct unpack *u, const json_t *job, int64_t number, const struct buf *archive,
                        const struct sink *printed)
{
    u->archives++;
    return read_archive(u, job, number, archive, printed);
}

enum outcome unpack_kept(struct unpack *u, const json_t *job, int64_t number)
{
    u->has_output |= json_object_get(job, "lost") || json_object_get(job, "temporary");
    if (!json_object_get(job, "files"))
        return EXIT_OK;
    if (u->pattern)
        return read_archive(u, job, number, NULL, NULL);
    u->with_files++;
    return EXIT_OK;
}

enum outcome unpack_conclude(struct unpack *u, int64_t results, const char *verb, const char *title)
{
    char        *option = unpack_option(u->pattern);
    enum outcome o = u->has_told_unsaved ? EXIT_JOB : EXIT_OK;

    place_report_mixed_array(&u->place);
    if (!u->pattern && u->with_files)
        complain("the files of %lld run%s wait in the fleet; `millrace %s %s --collect .` fetches them",
                 (long long)u->with_files, u->with_files == 1 ? "" : "s", verb, title);
    if (u->archives && !u->with_files && !u->has_output)
        complain("no run left a file or printed anything; hidden files, such as .RData, and those in /tmp are not "
                 "collected");
    if (u->pattern && results && !u->archives && !u->with_files && !u->has_output)
        complain("%s has no files to collect: its runs left none, or ran with collect=0 or in place", title);
    if (u->place.has_conflict)
        o = give_up(EXIT_JOB,
                    "not all files could get their names; after the remedy above, `millrace %s %s%s` "
                    "fetches them again",
                    verb, title, option);
    if (u->place.failures)
        o = give_up(
            EXIT_LOCAL,
            "%lld of the files could not be written; the fleet still has them, and `millrace %s %s%s` tries again",
            (long long)u->place.failures, verb, title, option);
    free(option);
    return o;
}

char *unpack_option(const char *pattern)
{
    struct buf text = {0};

    if (pattern) {
        buf_text(&text, " ");
        quote_words(&text, (const char *const[]){"--collect", pattern}, 2);
    }
    return buf_detach(&text);
}
