/* SPDX-License-Identifier: Apache-2.0 */
/* key.c - millrace key new NAME: makes an API key and its line for the gateway's key file (docs/operate/keys.md). */
#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/jobs.h"
#include "cli/durable.h"
#include "cli/replace.h"
#include "common/clock.h"
#include "common/hex.h"
#include "common/job/job_options.h"
#include "common/job/pool_names.h"
#include "common/sha256.h"
#include "common/textfile.h"

#define LOCK_TRIES 1000
#define LOCK_PAUSE_US 10000
#define RANDOM_BYTES 32
#define PREFIX "mr-" /* bare hex digits, pasted into the key file by mistake, would be a valid line */
#define DAY_MS INT64_C(86400000)
#define FILE_BYTES_MAX (16u << 20) /* what the gateway reads */

enum { ROLE, EXPIRES, POOLS, APPEND };

static const struct option options[] = {
    [ROLE] = {"role", 0, OPTION_TEXT, "ROLE", "submit, read, admin or worker (submit)", 0, 0,
              "submit read admin worker"},
    [EXPIRES] = {"expires", 0, OPTION_TEXT, "DAY", "the key's last day in UTC, as 2027-12-31 (never)", 0, 0, NULL},
    [POOLS] = {"pools", 0, OPTION_TEXT, "NAMES", "the pools that its jobs may use, as default,large (all)", 0, 0, NULL},
    [APPEND] = {"append", 0, OPTION_FILE, "FILE", "add the line to this key file, and print only the key", 0, 0, NULL},
    {0},
};

/* ---- the line ---- */

/* Stricter than the gateway: no such name can be taken for a comment or another field. */
static bool is_name(const char *name)
{
    for (const char *at = name; *at; at++)
        if (!isalnum((unsigned char)*at) && (at == name || !strchr("._-@", *at)))
            return false;
    return *name && strlen(name) <= (size_t)job_options[JOB_OPTION_sender].most;
}

static bool is_role(const char *role)
{
    return !strcmp(role, "submit") || !strcmp(role, "read") || !strcmp(role, "admin") || !strcmp(role, "worker");
}

static bool is_coming_day(const char *day)
{
    char time[32];

    snprintf(time, sizeof time, "%.10sT00:00:00Z", day);
    return strlen(day) == strlen("2027-12-31") && wall_parse(time) + DAY_MS > wall_ms();
}

/* One wrong line makes the gateway refuse the whole file. */
static enum outcome check_fields(const char *name, const char *role, const char *expires, const char *pools)
{
    if (!is_name(name))
        return give_up(EXIT_USAGE,
                       "'%.40s' cannot be the name of a key: use up to %lld ASCII letters and digits, and "
                       ". _ - @ after the first",
                       name, (long long)job_options[JOB_OPTION_sender].most);
    if (!is_role(role))
        return give_up(EXIT_USAGE, "--role is '%.40s'; it takes submit, read, admin or worker", role);
    if (expires && !is_coming_day(expires))
        return give_up(EXIT_USAGE, "--expires is '%.40s'; it takes today or a later day, as YYYY-MM-DD", expires);
    if (pools && !pool_names_read(pools, (char[POOLS_MAX][POOL_BYTES]){{0}}))
        return give_up(EXIT_USAGE, "--pools is '%.40s'; it takes " POOL_NAMES_WANTED, pools);
    return EXIT_OK;
}

static enum outcome make_key(struct buf *key, char hash[SHA256_HEX_BYTES])
{
    unsigned char  bytes[RANDOM_BYTES];
    struct sha256 *sum;

    if (getrandom(bytes, sizeof bytes, 0) != sizeof bytes)
        return give_up(EXIT_LOCAL, "the system gives no random bytes: %s", strerror(errno));
    buf_text(key, PREFIX);
    hex_put(key, bytes, sizeof bytes);
    sum = sha256_new();
    sha256_add(sum, key->data, key->len);
    sha256_hex(sum, hash);
    sha256_free(sum);
    return EXIT_OK;
}

/* ---- the key file ---- */

/* A line that is cut after its hash would be an admin's key, so a failed write is undone. Returns 0 or an errno. */
static int write_line(int fd, const struct buf *old, const char *line)
{
    struct buf text = {0};
    ssize_t    written;
    int        error;

    buf_printf(&text, "%s%s\n", old->len && old->data[old->len - 1] != '\n' ? "\n" : "", line);
    written = write(fd, text.data, text.len);
    error = written < 0 ? errno : (size_t)written < text.len ? ENOSPC : fsync(fd) ? errno : 0;
    if (error && written > 0 && ftruncate(fd, (off_t)old->len))
        complain("the key file ends with a part of the new line; remove that");
    buf_free(&text);
    return error;
}

/* Anyone who can read the file can hold its lock. Returns 0 or an errno: EWOULDBLOCK after some seconds. */
static int lock(int fd)
{
    for (int tries = 1; flock(fd, LOCK_EX | LOCK_NB); tries++) {
        if (errno != EWOULDBLOCK || tries == LOCK_TRIES)
            return errno;
        usleep(LOCK_PAUSE_US);
    }
    return 0;
}

static enum outcome append_to(int fd, const char *path, const char *line)
{
    struct buf   old = {0};
    struct stat  file;
    int          error;
    enum outcome o = EXIT_OK;

    if (fstat(fd, &file) || !S_ISREG(file.st_mode))
        return give_up(EXIT_LOCAL, "%s is not a regular file; without --append the line is printed", path);
    error = lock(fd);
    if (error == EWOULDBLOCK)
        return give_up(
            EXIT_LOCAL,
            "%s stays locked; end the process that `lslocks` shows, or omit --append and add the line yourself", path);
    if (!error)
        error = read_to_end(fd, FILE_BYTES_MAX, &old);
    if (!error && old.len && (memchr(old.data, 0, old.len) || (unsigned char)old.data[0] >= 0xfe))
        o = give_up(EXIT_LOCAL, "%s is not UTF-8 text; save it as UTF-8, or omit --append and add the line yourself",
                    path);
    else if (error || (error = write_line(fd, &old, line)))
        o = give_up(EXIT_LOCAL, "%s: %s", path, strerror(error));
    buf_free(&old);
    return o;
}

/* A new file is private: the gateway derives the secrets of sessions and callbacks from the hashes. */
static enum outcome append_line(const char *path, const char *line)
{
    int          fd;
    enum outcome o;

    if (replace_is_foreign_link(path))
        return give_up(EXIT_LOCAL, "%s " FOREIGN_LINK, path);
    fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    o = fd < 0 ? give_up(EXIT_LOCAL, "%s: %s", path, strerror(errno)) : append_to(fd, path, line);
    if (fd >= 0)
        close(fd);
    if (o)
        return o;
    durable_add(path);
    return durable_sync();
}

/* ---- the verb ---- */

static void print_key(const struct cli *cli, const char *key, const char *line)
{
    const char *file = line_text(&cli->line, APPEND, NULL);
    json_t     *both = json_pack("{s:s, s:s}", "key", key, "line", line);

    if (cli->is_json) {
        print_json(both);
    } else if (file) {
        printf("%s\n", key);
        fflush(stdout);
        complain("the key is shown only this once; its line was added to %s", file);
    } else {
        printf("%s\n%s\n", key, line);
        fflush(stdout);
        complain(
            "the first line is the key, shown only this once; add the second to the file of MILLRACE_API_KEY_FILE");
    }
    json_decref(both);
}

static enum outcome run_new(struct cli *cli)
{
    const char  *name = cli->line.operands[0], *role = line_text(&cli->line, ROLE, "submit");
    const char  *expires = line_text(&cli->line, EXPIRES, NULL), *file = line_text(&cli->line, APPEND, NULL);
    const char  *pools = line_text(&cli->line, POOLS, NULL);
    struct buf   key = {0}, line = {0};
    char         hash[SHA256_HEX_BYTES] = "";
    enum outcome o = check_fields(name, role, expires, pools);

    if (!o)
        o = make_key(&key, hash);
    buf_printf(&line, "%s:%s:%s%s%s", name, hash, role, expires ? ":expires=" : "", expires ? expires : "");
    if (pools)
        buf_printf(&line, ":pools=%s", pools);
    if (!o && file)
        o = append_line(file, line.data);
    if (!o)
        print_key(cli, key.data, line.data);
    buf_free(&line);
    buf_free(&key);
    return o;
}

static const struct verb subverbs[] = {
    {.name = "key new",
     .operands = "NAME",
     .summary = "Print a new key, and below it the line for the gateway's key file",
     .examples = "millrace key new ann --append keys.txt\n",
     .text = "NAME is the sender of the key's jobs. The line has only the key's SHA-256, so a lost key cannot be "
             "recovered.\n"
             "Limits such as :rate=100/s can be added to the line. To revoke the key, remove its line.\n",
     .options = options,
     .operands_min = 1,
     .operands_max = 1,
     .is_offline = true,
     .run = run_new},
    {0},
};

const struct verb verb_key = {
    .name = "key",
    .operands = "new",
    .summary = "Make an API key",
    .examples = "millrace key new ann\n",
    .text = "It calls no gateway. A gateway accepts the key about a second after its key file has the line.\n",
    .subverbs = subverbs,
};
