/* SPDX-License-Identifier: Apache-2.0 */
/* ledger.c - a hash table of a fixed size in a sparse file. A full bucket drops its oldest entry. */
#include "cli/results/files/ledger.h"

#include <endian.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "cli/results/files/folders.h"
#include "cli/scratch.h"
#include "common/hex.h"
#include "common/job/job.h"
#include "common/str.h"
#include "common/sys/io.h"

#define BUCKETS 32768
#define READ_BYTES 65536

/* ---- entries ---- */

static void hash_text(const char *text, unsigned char *out, size_t len)
{
    struct sha256 *sum = sha256_new();
    char           hex[SHA256_HEX_BYTES];

    sha256_add(sum, text, strlen(text));
    sha256_hex(sum, hex);
    sha256_free(sum);
    hex_read(out, hex, len);
}

struct ledger_entry ledger_entry(const char *path, const char *digest, const char *source, uint64_t writer)
{
    struct ledger_entry entry = {0};

    hash_text(path, entry.key, sizeof entry.key);
    hex_read(entry.digest, digest, *digest ? sizeof entry.digest : 0);
    hash_text(source, entry.source, sizeof entry.source);
    writer = htobe64(writer);
    memcpy(entry.writer, &writer, sizeof writer);
    return entry;
}

struct ledger_job ledger_job(const char *id, const char *command)
{
    struct ledger_job job = {0};

    if (strlen(id) == JOB_ID_BYTES - 1 && id[14] == '7') { /* a UUID of version 7 starts with its time */
        hex_read(job.created, id, 4);
        hex_read(job.created + 4, id + 9, 2);
        hex_read(job.created + 6, id + 14, 2);
    }
    if (command)
        hash_text(command, job.command, sizeof job.command);
    return job;
}

bool ledger_is_newer(const struct ledger_job *one, const struct ledger_job *other)
{
    return *other->created && memcmp(one->created, other->created, sizeof one->created) > 0;
}

bool ledger_is_same_command(const struct ledger_job *one, const struct ledger_job *other)
{
    static const unsigned char unknown[sizeof one->command];

    return memcmp(one->command, unknown, sizeof unknown) != 0 && !memcmp(one->command, other->command, sizeof unknown);
}

bool ledger_has_digest(const struct ledger_entry *entry, const char *digest)
{
    char hex[SHA256_HEX_BYTES];

    hex_write(hex, entry->digest, sizeof entry->digest);
    return starts_with(digest, hex);
}

bool ledger_is_same_source(const struct ledger_entry *one, const struct ledger_entry *other)
{
    return !memcmp(one->source, other->source, sizeof one->source);
}

/* ---- the file ---- */

static int open_file(void)
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    bool        has_state = state && *state == '/';
    struct buf  path = {0};
    int         fd;

    if (!has_state && (!home || *home != '/'))
        return -1;
    buf_printf(&path, "%s%s/millrace", has_state ? state : home, has_state ? "" : "/.local/state");
    (void)folders_make(path.data, 0700);
    buf_printf(&path, "/collected-1");
    fd = open(path.data, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    buf_free(&path);
    return fd;
}

static bool set_lock(const struct ledger *l, short type)
{
    struct flock range = {.l_type = type, .l_whence = SEEK_SET, .l_start = l->offset, .l_len = sizeof l->bucket};

    return l->fd >= 0 && !fcntl(l->fd, F_SETLKW, &range);
}

/* Returns the entry's place in the bucket, or else the last place. */
static size_t find_place(const struct ledger *l, const struct ledger_entry *entry)
{
    size_t i = 0;

    while (i + 1 < LEDGER_BUCKET_ENTRIES && memcmp(l->bucket[i].key, entry->key, sizeof entry->key) != 0)
        i++;
    return i;
}

struct ledger_entry ledger_lock(struct ledger *l, const struct ledger_entry *entry)
{
    const struct ledger_entry *found;

    if (!l->has_tried)
        l->fd = open_file();
    if (!l->has_tried && l->fd < 0) /* the runs of one sweep must still know of each other */
        l->fd = scratch_open();
    l->has_tried = true;
    l->offset = (entry->key[0] * 256 + entry->key[1]) % BUCKETS * (int64_t)sizeof l->bucket;
    memset(l->bucket, 0, sizeof l->bucket);
    (void)set_lock(l, F_WRLCK); /* some network file systems have no locks */
    if (l->fd >= 0)
        (void)io_read_at(l->fd, l->bucket, sizeof l->bucket, l->offset);
    found = &l->bucket[find_place(l, entry)];
    if (!memcmp(found->key, entry->key, sizeof entry->key))
        return *found;
    return (struct ledger_entry){0};
}

void ledger_write(struct ledger *l, const struct ledger_entry *entry)
{
    memmove(l->bucket + 1, l->bucket, find_place(l, entry) * sizeof *entry);
    l->bucket[0] = *entry;
    if (l->fd >= 0 && io_write_at(l->fd, l->bucket, sizeof l->bucket, l->offset) < sizeof l->bucket) {
        close(l->fd); /* the stale entry would let the next run replace this run's file */
        l->fd = -1;
    }
}

void ledger_unlock(const struct ledger *l) { (void)set_lock(l, F_UNLCK); }

void ledger_close(const struct ledger *l)
{
    if (!l->has_tried || l->fd < 0)
        return;
    (void)fsync(l->fd); /* a lost entry only keeps more local files */
    close(l->fd);
}

/* ---- digests ---- */

static bool add_contents(struct sha256 *sum, const char *path, uint64_t left)
{
    char        bytes[READ_BYTES];
    struct stat st;
    ssize_t     len = readlink(path, bytes, sizeof bytes);
    int         fd;

    if (len >= 0) {
        sha256_add(sum, "link", sizeof "link");
        sha256_add(sum, bytes, (size_t)len);
        return true;
    }
    fd = !lstat(path, &st) && S_ISREG(st.st_mode) ? open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    while ((len = read(fd, bytes, left < sizeof bytes ? left : sizeof bytes)) > 0 && !interrupt_count()) {
        sha256_add(sum, bytes, (size_t)len);
        left -= (uint64_t)len;
    }
    close(fd);
    return len == 0;
}

void ledger_digest(const char *path, char out[SHA256_HEX_BYTES]) { ledger_digest_start(path, UINT64_MAX, out); }

void ledger_digest_start(const char *path, uint64_t len, char out[SHA256_HEX_BYTES])
{
    struct sha256 *sum = sha256_new();

    *out = '\0';
    if (add_contents(sum, path, len))
        sha256_hex(sum, out);
    sha256_free(sum);
}
