/* SPDX-License-Identifier: Apache-2.0 */
/* voucher.c - writes, reads and removes the file. Paths and variables may be any bytes, so they are not in its JSON. */
#include "common/voucher/voucher.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/hex.h"
#include "common/member.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "common/sys/paths.h"
#include "common/textfile.h"

#define SECRET_BYTES 32
#define FILE_MAX (16 << 20)

enum { FIELD_SECRET, FIELD_JSON, FIELD_FOLDER, FIELD_VARIABLES };

char *voucher_root(void)
{
    const char *own = getenv(VOUCHER_ROOT_VARIABLE), *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

    if (own && *own)
        return *own == '/' ? xstrdup(own) : NULL;
    if (state && *state == '/')
        return xprintf("%s/millrace/in-place", state);
    return home && *home == '/' ? xprintf("%s/.local/state/millrace/in-place", home) : NULL;
}

static bool is_private(int fd)
{
    struct stat s;

    return !fstat(fd, &s) && S_ISREG(s.st_mode) && s.st_uid == geteuid() && !(s.st_mode & (S_IRWXG | S_IRWXO));
}

/* ---- writing ---- */

static void put_field(struct buf *out, const char *text) { buf_append(out, text, strlen(text) + 1); }

static bool write_fields(int fd, const struct voucher *v)
{
    json_t *doc = json_pack("{s:O, s:i, s:s, s:I, s:I, s:b}", "identity", v->identity, "umask", (int)v->umask, "input",
                            v->input, "stack_bytes", (json_int_t)v->limits.stack_bytes, "open_files",
                            (json_int_t)v->limits.open_files, "has_hostname", v->has_hostname);
    char   *json = json_dumps(doc, JSON_COMPACT);
    struct buf all = {0};
    bool       is_written;

    put_field(&all, v->secret);
    put_field(&all, json);
    put_field(&all, v->folder);
    for (char *const *variable = v->variables; *variable; variable++)
        put_field(&all, *variable);
    is_written = io_write(fd, all.data, all.len) == all.len && !fsync(fd);
    buf_free(&all);
    free(json);
    json_decref(doc);
    return is_written;
}

static int create_with_parents(const char *path)
{
    errno = paths_ensure_parents(path, 0, S_IRWXU);
    return errno ? -1 : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
}

/* Shortens path to its parent. Some network file systems cannot sync a folder, and do not need it. */
static void sync_parent(char *path)
{
    int fd;

    *strrchr(path, '/') = '\0';
    fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        close(fd);
    }
}

enum err voucher_write(const char *root, struct voucher *v, struct fault *why)
{
    char     bytes[SECRET_BYTES], hex[2 * SECRET_BYTES + 1], *path;
    int      fd;
    enum err e = ERR_OK;

    if (getentropy(bytes, sizeof bytes))
        return fault_set(why, ERR_IO, "no random bytes: %s", strerror(errno));
    hex_write(hex, bytes, sizeof bytes);
    v->secret = xprintf(VOUCHER_PREFIX "%s", hex);
    job_id_new(v->id);
    path = xprintf("%s/%s/" VOUCHER_FILE, root, v->id);
    fd = create_with_parents(path);
    if (fd >= 0 && !is_private(fd))
        e = fault_set(why, ERR_IO, "the file system of %s cannot keep a file private", root);
    else if (fd < 0 || !write_fields(fd, v))
        e = fault_set(why, ERR_IO, "%s: %s", root, strerror(errno));
    if (fd >= 0)
        close(fd);
    sync_parent(path);
    sync_parent(path);
    free(path);
    return e;
}

/* ---- reading ---- */

static bool read_json(const char *text, struct voucher *v)
{
    json_t *doc = json_loads(text, 0, NULL);

    v->identity = json_incref(json_object_get(doc, "identity"));
    v->umask = (unsigned)count_of(doc, "umask");
    v->limits.stack_bytes = json_integer_value(json_object_get(doc, "stack_bytes"));
    v->limits.open_files = json_integer_value(json_object_get(doc, "open_files"));
    v->has_hostname = json_is_true(json_object_get(doc, "has_hostname"));
    snprintf(v->input, sizeof v->input, "%s", text_of(doc, "input"));
    json_decref(doc);
    return v->identity != NULL;
}

static bool read_fields(const struct buf *all, struct voucher *v)
{
    const char *fields[FIELD_VARIABLES], *at = all->data;
    size_t      count = 0;

    for (size_t i = 0; i < all->len; i++)
        count += !all->data[i];
    if (count < FIELD_VARIABLES || all->data[all->len - 1])
        return false;
    v->variables = xcalloc(count, sizeof *v->variables);
    for (size_t i = 0; i < count; i++, at += strlen(at) + 1)
        if (i < FIELD_VARIABLES)
            fields[i] = at;
        else
            v->variables[i - FIELD_VARIABLES] = xstrdup(at);
    v->secret = xstrdup(fields[FIELD_SECRET]);
    v->folder = xstrdup(fields[FIELD_FOLDER]);
    return starts_with(v->secret, VOUCHER_PREFIX) && read_json(fields[FIELD_JSON], v);
}

const char *voucher_read(const char *root, struct voucher *v)
{
    char       *path = xprintf("%s/%s/" VOUCHER_FILE, root, v->id);
    int         fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    struct buf  all = {0};
    const char *problem = NULL;

    if (fd < 0)
        problem = strerror(errno);
    else if (!is_private(fd))
        problem = "it must belong to the worker's user, with mode 0600";
    else if (read_to_end(fd, FILE_MAX, &all) || !read_fields(&all, v))
        problem = "it is damaged";
    if (fd >= 0)
        close(fd);
    if (all.data)
        explicit_bzero(all.data, all.len);
    buf_free(&all);
    free(path);
    return problem;
}

/* ---- the end ---- */

void voucher_remove(const char *root, const char *id)
{
    char *path = xprintf("%s/%s", root, id);
    int   fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC); /* others may be able to write the root */
    DIR  *folder = fd < 0 ? NULL : fdopendir(fd);

    for (const struct dirent *entry; folder && (entry = readdir(folder));)
        (void)unlinkat(dirfd(folder), entry->d_name, 0);
    if (folder)
        closedir(folder);
    else if (fd >= 0)
        close(fd);
    (void)rmdir(path);
    free(path);
}

void voucher_fini(struct voucher *v)
{
    if (v->secret)
        explicit_bzero(v->secret, strlen(v->secret));
    free(v->secret);
    free(v->folder);
    json_decref(v->identity);
    strings_free(v->variables);
}

char *voucher_end_path(const char *root, const char *id, const char *attempt)
{
    return xprintf("%s/%s/ended-%s", root, id, attempt);
}
