/* SPDX-License-Identifier: Apache-2.0 */
/* data.c - finds the id of each archive of data, and streams it to the gateway.
 *
 * The id is the SHA-256 of the tar. It is cached under a fingerprint of the files' names and stamps, so unchanged data
 * is not read again. */
#include "cli/program/data.h"

#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "cli/cache.h"
#include "cli/client/calls.h"
#include "cli/client/fetch.h"
#include "cli/interrupt.h"
#include "cli/program/addresses.h"
#include "cli/program/pack.h"
#include "cli/program/split.h"
#include "cli/program/tar_stream.h"
#include "cli/progress.h"
#include "common/amount.h"
#include "common/str.h"

#define CACHE_FOLDER "data"
#define BLOCK_BYTES ((size_t)256 << 10)
#define SHOWN_EACH_BYTES (UINT64_C(32) << 20)
#define ANNOUNCED_BYTES (UINT64_C(1) << 30) /* less is announced only on a terminal */
#define TICK_NS 20000000                    /* twice the longest tick of the kernel's clock for file times */
#define COARSE_TICK_SECONDS 2               /* of a file system that stores no fractions; FAT has the longest */

struct sending {
    struct cli                *cli;
    const struct sent_program *program;
    bool                       must_announce;
};

struct archive {
    struct tar_stream stream;
    uint64_t          size;
    char              fingerprint[SHA256_HEX_BYTES], id[SHA256_HEX_BYTES];
};

/* ---- messages ---- */

static void advise(const struct file_list *files)
{
    char *summary = file_list_describe(files);

    complain("--with has %s. Name fewer paths, list files in .gitignore, or name large files by their s3:// addresses",
             summary);
    free(summary);
}

/* The user may have named the wrong folder, and can still press Ctrl-C. */
static void announce(struct sending *s)
{
    char *summary = s->must_announce ? file_list_describe(&s->program->files) : NULL;

    if (summary)
        complain("sending %s", summary);
    s->must_announce = false;
    free(summary);
}

static enum outcome refuse(const struct file_list *files, struct split_limits limits)
{
    complain("the data does not fit into %d archives of %s (MILLRACE_UPLOAD_MAX) and %d files each", SPLIT_PARTS_MAX,
             amount_format((int64_t)limits.data, UNIT_BYTES).text, SPLIT_ENTRIES_MAX);
    advise(files);
    return EXIT_REFUSED;
}

/* ---- the id ---- */

static void take_fingerprint(struct archive *a)
{
    const struct file_list *list = a->stream.list;
    struct sha256          *sum = sha256_new();

    for (const struct sent_file *file = list->files; file < list->files + list->count; file++) {
        if (file->part != a->stream.part)
            continue;
        sha256_add(sum, file->name, strlen(file->name) + 1);
        sha256_add(sum, &file->stamp, sizeof file->stamp);
        sha256_add(sum, &file->mtime, sizeof file->mtime);
        sha256_add(sum, &file->is_executable, sizeof file->is_executable);
    }
    sha256_hex(sum, a->fingerprint);
    sha256_free(sum);
}

/* A second write within one tick of the file system's clock keeps the stamp. After this wait, any write changes it. The
 * times are not compared with our clock, from which a file server's may differ. */
static void wait_for_next_tick(const struct archive *a)
{
    const struct file_list *list = a->stream.list;
    struct timespec         left = {.tv_nsec = TICK_NS};

    for (size_t i = 0; i < list->count; i++)
        if (list->files[i].part == a->stream.part && !list->files[i].stamp.changed.tv_nsec)
            left.tv_sec = COARSE_TICK_SECONDS;
    while (nanosleep(&left, &left) && errno == EINTR) {
    }
}

static enum outcome compute_id(struct archive *a)
{
    struct sha256 *sum = sha256_new();
    char          *block = xmalloc(BLOCK_BYTES);
    bool           is_shown = isatty(STDERR_FILENO);
    struct fault   why;
    enum err       e = ERR_OK;

    wait_for_next_tick(a);
    for (uint64_t at = 0; at < a->size && !e && !interrupt_count(); at += BLOCK_BYTES) {
        size_t len = a->size - at < BLOCK_BYTES ? (size_t)(a->size - at) : BLOCK_BYTES;

        if (is_shown && at % SHOWN_EACH_BYTES == 0)
            progress_show_share("read", at, a->size);
        e = tar_stream_read(&a->stream, block, len, &why);
        sha256_add(sum, block, e ? 0 : len);
    }
    if (is_shown)
        fputs(PROGRESS_WIPE, stderr);
    sha256_hex(sum, a->id);
    sha256_free(sum);
    free(block);
    if (interrupt_count())
        return give_up(EXIT_INTERRUPTED, "interrupted");
    return e ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

static enum outcome find_id(struct sending *s, struct archive *a)
{
    json_t      *cached;
    enum outcome o;

    take_fingerprint(a);
    cached = cache_load(CACHE_FOLDER, a->fingerprint);
    snprintf(a->id, sizeof a->id, "%s", text_of(cached, "id"));
    json_decref(cached);
    if (*a->id)
        return EXIT_OK;
    announce(s);
    o = compute_id(a);
    if (o)
        return o;
    cached = json_pack("{s:s}", "id", a->id);
    cache_store(CACHE_FOLDER, a->fingerprint, cached);
    json_decref(cached);
    return EXIT_OK;
}

/* ---- uploading ---- */

static enum err read_body(struct transfer *t, char *out, size_t len, struct fault *why)
{
    if (!t->sent)
        tar_stream_close(t->ctx);
    return tar_stream_read(t->ctx, out, len, why);
}

enum outcome data_put_tar(struct cli *cli, struct transfer *t, const char *id, const struct sent_program *program)
{
    t->content_type = "application/x-tar";
    t->idempotency = id;
    if (fetch_shown(cli->http, t, "sent", &t->sent, t->body_len))
        complain("%s", t->reason);
    if (t->status == 413 || t->status == 507)
        advise(&program->files);
    return t->outcome;
}

static enum outcome upload(struct sending *s, struct archive *a)
{
    struct transfer t;
    json_t         *stored;
    enum outcome    o;

    announce(s);
    transfer_init(&t, "PUT", "/data");
    t.body_read = read_body;
    t.body_len = a->size;
    t.ctx = &a->stream;
    o = data_put_tar(s->cli, &t, a->id, s->program);
    stored = o ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (!o && strcmp(text_of(stored, "id"), a->id) != 0) { /* a write through mmap may keep the stamp */
        cache_store(CACHE_FOLDER, a->fingerprint, NULL);
        o = give_up(EXIT_LOCAL, "the data of --with changed after its checksum was computed; try again");
    }
    json_decref(stored);
    transfer_free(&t);
    return o;
}

/* *id is owned. */
static enum outcome send_part(struct sending *s, int part, char **id)
{
    const struct file_list *files = &s->program->files;
    struct archive          a = {.stream = {.list = files, .part = part}, .size = file_list_tar_bytes(files, part)};
    bool                    is_stored = s->program->is_dry;
    enum outcome            o = find_id(s, &a);

    if (!o && !is_stored)
        o = call_exists(s->cli, "data", a.id, &is_stored);
    if (!o && !is_stored)
        o = upload(s, &a);
    *id = xstrdup(a.id);
    tar_stream_close(&a.stream);
    return o;
}

enum outcome data_send(struct cli *cli, struct sent_program *program)
{
    const struct file_list *list = &program->files;
    struct sending          s = {.cli = cli, .program = program};
    uint64_t                bytes = 0;
    int                     parts = 0;
    enum outcome            o = EXIT_OK;

    for (const struct sent_file *file = list->files; file < list->files + list->count; file++) {
        bytes += file->stamp.size;
        parts = file->part > parts ? file->part : parts;
    }
    s.must_announce = !program->is_dry && (bytes >= ANNOUNCED_BYTES || isatty(STDERR_FILENO));
    program->data = xcalloc(DATA_VALUES_MAX + 1, sizeof *program->data);
    for (int part = 1; part <= parts && !o; part++)
        o = send_part(&s, part, &program->data[part - 1]);
    if (!o)
        addresses_put_values(list, program->data + parts);
    return o;
}

/* ---- splitting ---- */

static enum outcome get_limits(struct cli *cli, struct split_limits *limits)
{
    json_t      *fleet = NULL;
    enum outcome o = call_get(cli, &fleet, "/environments");

    limits->data = (uint64_t)count_of(fleet, "data_max");
    limits->program = (uint64_t)count_of(fleet, "program_max");
    json_decref(fleet);
    return o;
}

enum outcome data_split(struct cli *cli, struct sent_program *program)
{
    struct split_limits limits = {UINT64_MAX, UINT64_MAX};
    enum outcome        o = program->is_dry && !program->had_data ? EXIT_OK : get_limits(cli, &limits);
    struct buf          notice = {0};
    int                 parts;

    if (o)
        return o;
    parts = split_files(&program->files, limits);
    if (parts < 0)
        return refuse(&program->files, limits);
    program->files.may_come_back = program->collects;
    pack_order_times(&program->files, program->collects, &notice);
    if (notice.len)
        lacks_add(&program->lacks, MENDED_IN_PLACE, "%s", notice.data);
    buf_free(&notice);
    return addresses_check(&program->files, DATA_VALUES_MAX - parts);
}
