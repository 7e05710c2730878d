/* SPDX-License-Identifier: Apache-2.0 */
/* vouchers.c - the file `jobs` beside a voucher is JSON: url, collection, id, seen (ms) and ended_in (a view, or "").
 *
 * A gateway that does not know the jobs may be that of another fleet on the same port, may hide them from this key,
 * or may have lost records whose messages still wait. So its 404 counts at once only for jobs that were seen to end in
 * the same view: a digest of the key and of the store's epoch, which differs between fleets and after a restart. */
#include "cli/client/vouchers.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cli/client/jobs.h"
#include "common/clock.h"
#include "common/sha256.h"
#include "common/str.h"
#include "common/voucher/voucher.h"

#define UNKNOWN_S (INT64_C(30) * 86400)
#define ANSWER_MS 5000
#define TICK_MS 100

enum need { NEED_NO_ANSWER, NEED_UNKNOWN, NEED_TO_RUN, NEED_TO_RETRY, NEED_NONE };

/* ---- the note ---- */

static char *note_path(const char *root, const char *voucher) { return xprintf("%s/%s/jobs", root, voucher); }

/* Several clients may write at once. Without a note, the voucher only stays longer. */
static void store_note(const char *path, const json_t *note)
{
    char *draft = xprintf("%s.XXXXXX", path);
    int   fd = mkstemp(draft);

    if (fd >= 0) {
        if (json_dumpfd(note, fd, JSON_COMPACT) || rename(draft, path))
            (void)unlink(draft);
        close(fd);
    }
    free(draft);
}

static void note_seen(const struct cli *cli, json_t *note, const char *ended_in)
{
    json_object_set_new(note, "url", json_string(http_url(cli->http)));
    json_object_set_new(note, "seen", json_integer(wall_ms()));
    json_object_set_new(note, "ended_in", json_string(ended_in));
}

void vouchers_note(const struct cli *cli, const char *root, const char *voucher, const char *collection, const char *id)
{
    char   *path = note_path(root, voucher);
    json_t *note = json_pack("{s:s, s:s}", "collection", collection, "id", id);

    note_seen(cli, note, "");
    store_note(path, note);
    json_decref(note);
    free(path);
}

/* ---- asking the gateway ---- */

/* path is taken, and the result owned. Without one, *failure says why. */
static json_t *get(struct cli *cli, char *path, enum need *failure)
{
    int64_t         until_ms = mono_ms() + ANSWER_MS;
    struct transfer t;
    json_t         *doc;

    cli->patience.fixed_ms = 0;
    transfer_init(&t, "GET", "%s", path);
    http_start(cli->http, &t);
    while (t.exchange && mono_ms() < until_ms)
        http_run(cli->http, TICK_MS);
    doc = t.exchange || t.outcome ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    *failure = t.status == 404 ? NEED_UNKNOWN : NEED_NO_ANSWER;
    http_abort(cli->http, &t);
    transfer_free(&t);
    free(path);
    return doc;
}

/* A group still counts the jobs that have expired or were deleted. */
static bool has_records(struct cli *cli, const json_t *group, const char *state)
{
    enum need failure;
    json_t   *page;
    bool      has_any;

    if (!count_of(json_object_get(group, "jobs"), state))
        return false;
    page = get(cli, xprintf("/jobs?group=%s&state=%s&limit=1", text_of(group, "id"), state), &failure);
    has_any = !page || json_array_size(json_object_get(page, "jobs")) || *text_of(page, "next");
    json_decref(page);
    return has_any;
}

static enum need need_of(struct cli *cli, const json_t *doc)
{
    const char *state = text_of(doc, "state");

    if (!strcmp(state, "ended") && json_object_get(doc, "incomplete")) /* Redis may have lost jobs that still wait */
        return NEED_TO_RETRY;
    if (!strcmp(state, "ended"))
        return has_records(cli, doc, "failed") || has_records(cli, doc, "cancelled") ? NEED_TO_RETRY : NEED_NONE;
    if (!strcmp(state, "failed") || !strcmp(state, "cancelled"))
        return NEED_TO_RETRY;
    return strcmp(state, "completed") ? NEED_TO_RUN : NEED_NONE;
}

/* Follows the replacements of a single job, also in the note. */
static enum need ask(struct cli *cli, json_t *note)
{
    enum need need;
    json_t   *doc;

    while ((doc = get(cli, xprintf("/%s/%s", text_of(note, "collection"), text_of(note, "id")), &need)) &&
           job_id_is_valid(text_of(doc, "replaced_by"))) {
        json_object_set(note, "id", json_object_get(doc, "replaced_by"));
        json_decref(doc);
    }
    if (doc)
        need = need_of(cli, doc);
    json_decref(doc);
    return need;
}

/* Returns view, after filling it if it was "". It stays "" without an answer. */
static const char *get_view(struct cli *cli, char view[SHA256_HEX_BYTES])
{
    enum need   failure;
    json_t     *stats = *view ? NULL : get(cli, xstrdup("/stats"), &failure);
    int64_t     epoch = count_of(stats, "epoch");
    const char *key = http_authorization(cli->http);

    if (epoch) {
        struct sha256 *sum = sha256_new();

        sha256_add(sum, &epoch, sizeof epoch);
        sha256_add(sum, key, strlen(key));
        sha256_hex(sum, view);
        sha256_free(sum);
    }
    json_decref(stats);
    return view;
}

/* ---- pruning ---- */

static bool is_given_up(struct cli *cli, const json_t *note, char view[SHA256_HEX_BYTES])
{
    const char *ended_in = text_of(note, "ended_in");

    if (wall_ms() - count_of(note, "seen") > UNKNOWN_S * 1000)
        return true;
    return *ended_in && !strcmp(ended_in, get_view(cli, view));
}

/* Returns false if the gateway does not answer. view: for get_view. */
static bool prune(struct cli *cli, const char *root, const char *voucher, bool is_any_url, char view[SHA256_HEX_BYTES])
{
    char     *path = note_path(root, voucher);
    json_t   *note = json_load_file(path, 0, NULL);
    bool      is_ours = !strcmp(text_of(note, "url"), http_url(cli->http));
    enum need need = note && (is_ours || is_any_url) ? ask(cli, note) : NEED_UNKNOWN;

    if (need == NEED_NONE || (need == NEED_UNKNOWN && is_ours && is_given_up(cli, note, view))) {
        voucher_remove(root, voucher);
    } else if (need == NEED_TO_RUN || need == NEED_TO_RETRY) {
        note_seen(cli, note, need == NEED_TO_RETRY ? get_view(cli, view) : "");
        store_note(path, note);
    }
    json_decref(note);
    free(path);
    return need != NEED_NO_ANSWER;
}

void vouchers_prune_one(struct cli *cli, const char *root, const char *voucher)
{
    char view[SHA256_HEX_BYTES] = "";

    (void)prune(cli, root, voucher, true, view);
}

/* Seconds since a file of a voucher was written; -1 if there is none. */
static int64_t age_s(const char *root, const char *voucher, const char *file)
{
    char       *path = xprintf("%s/%s/%s", root, voucher, file);
    struct stat s;
    int64_t     age = stat(path, &s) ? -1 : time(NULL) > s.st_mtime ? time(NULL) - s.st_mtime : 0;

    free(path);
    return age;
}

void vouchers_prune(struct cli *cli, bool is_any_url, int rest_s)
{
    char *root = voucher_root();
    DIR  *all = root ? opendir(root) : NULL;
    bool  has_answer = true;
    char  view[SHA256_HEX_BYTES] = "";

    for (const struct dirent *entry; all && has_answer && (entry = readdir(all));) {
        const char *id = entry->d_name;
        int64_t     written_s = job_id_is_valid(id) ? age_s(root, id, VOUCHER_FILE) : -1;
        int64_t     checked_s = written_s < 0 ? -1 : age_s(root, id, "jobs");

        if (checked_s >= rest_s)
            has_answer = prune(cli, root, id, is_any_url, view);
        else if (checked_s < 0 && written_s > UNKNOWN_S) /* its client died during the submit */
            voucher_remove(root, id);
    }
    if (all)
        closedir(all);
    free(root);
}
