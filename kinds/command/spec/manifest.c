/* SPDX-License-Identifier: Apache-2.0 */
/* manifest.c - decompresses an archive of packages until its first entry has ended, and parses that. */
#include "kinds/command/spec/manifest.h"

#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/inflate.h"
#include "common/sys/tar.h"
#include "common/sys/untar.h"

#define FORMAT 1
#define REMEDY "; make it with --packages or Executor(packages=)"

struct first_entry {
    struct buf text;
    bool       is_complete;
};

static enum err begin_entry(void *ctx, const struct untar_entry *entry, struct fault *why)
{
    (void)ctx;
    if (entry->type == UNTAR_FILE && strcmp(entry->path, MANIFEST_NAME) == 0 && entry->size <= MANIFEST_MAX)
        return ERR_OK;
    return fault_set(why, ERR_BODY, "it is another entry");
}

static enum err add_bytes(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    (void)why;
    buf_append(&((struct first_entry *)ctx)->text, bytes, len);
    return ERR_OK;
}

static enum err end_entry(void *ctx, struct fault *why)
{
    (void)why;
    ((struct first_entry *)ctx)->is_complete = true;
    return ERR_OK;
}

/* Feeds single blocks, so that the parser does not reach the second entry. */
static void extract(const char *head, size_t len, struct first_entry *out)
{
    static const struct untar_callbacks callbacks = {begin_entry, add_bytes, end_entry};
    struct untar                       *tar = untar_new(&callbacks, out);
    struct unpacker                    *gzip = NULL;
    struct fault                        ignored;
    char                                block[TAR_BLOCK];
    size_t                              got = 1;
    enum err                            e = unpacker_new("gzip", &gzip, &ignored);

    if (!e)
        unpacker_feed(gzip, head, len);
    for (size_t all = 0; !e && got && !out->is_complete && all < MANIFEST_HEAD_BYTES; all += got) {
        e = unpacker_read(gzip, block, sizeof block, &got, &ignored);
        if (!e)
            e = untar_feed(tar, block, got, &ignored);
    }
    unpacker_free(gzip);
    untar_free(tar);
}

static enum err read_fields(json_t *doc, struct manifest *out, struct fault *why)
{
    const char *abi, *glibc = "";
    json_int_t  format = json_integer_value(json_object_get(doc, "format")), files, bytes;

    if (format > FORMAT)
        return fault_set(why, ERR_BODY, "the archive of packages has the format %lld; upgrade the fleet",
                         (long long)format);
    if (format != FORMAT ||
        json_unpack(doc, "{s:s, s?s, s:I, s:I}", "abi", &abi, "glibc", &glibc, "files", &files, "bytes", &bytes) ||
        strlen(abi) >= sizeof out->abi || strlen(glibc) >= sizeof out->glibc || files < 0 || bytes < 0)
        return fault_set(why, ERR_BODY, "the " MANIFEST_NAME " of the archive of packages is malformed" REMEDY);
    *out = (struct manifest){.files = (uint64_t)files, .bytes = (uint64_t)bytes};
    snprintf(out->abi, sizeof out->abi, "%s", abi);
    snprintf(out->glibc, sizeof out->glibc, "%s", glibc);
    return ERR_OK;
}

enum err manifest_parse(const char *head, size_t len, struct manifest *out, struct fault *why)
{
    struct first_entry first = {0};
    json_t            *doc;
    enum err           e;

    if (len)
        extract(head, len, &first);
    doc = json_loadb(first.text.data ? first.text.data : "", first.text.len, 0, NULL);
    if (first.is_complete)
        e = read_fields(doc, out, why);
    else
        e = fault_set(why, ERR_BODY, "an archive of packages is a tar.gz that begins with " MANIFEST_NAME REMEDY);
    json_decref(doc);
    buf_free(&first.text);
    return e;
}

enum err manifest_read(int fd, struct manifest *out, struct fault *why)
{
    char    *head = xmalloc(MANIFEST_HEAD_BYTES);
    ssize_t  got = pread(fd, head, MANIFEST_HEAD_BYTES, 0);
    enum err e = got < 0 ? fault_set(why, ERR_IO, "reading the archive of packages: %s", strerror(errno))
                         : manifest_parse(head, (size_t)got, out, why);

    free(head);
    return e;
}

enum err manifest_check_limits(const struct manifest *m, uint64_t size, const struct package_limits *limits,
                               struct fault *why)
{
    const struct {
        uint64_t    found, max;
        const char *unit, *setting;
    } rows[] = {{size, limits->size_max, "bytes when packed", "MILLRACE_PACKAGES_MAX"},
                {m->bytes, limits->unpacked_max, "bytes when unpacked", "MILLRACE_PACKAGES_UNPACKED_MAX"},
                {m->files, limits->files_max, "files", "MILLRACE_PACKAGES_FILES_MAX"}};

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].found > rows[i].max)
            return fault_set(why, ERR_TOO_LARGE,
                             "the packages have more than %llu %s; leave some out, or have the operator raise %s",
                             (unsigned long long)rows[i].max, rows[i].unit, rows[i].setting);
    return ERR_OK;
}
