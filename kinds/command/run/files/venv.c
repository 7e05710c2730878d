/* SPDX-License-Identifier: Apache-2.0 */
/* venv.c - checks an archive of packages against the interpreter and the limits, and unpacks it into the cache. */
#include "kinds/command/run/files/venv.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kinds/command/run/files/platform.h"
#include "kinds/command/spec/manifest.h"
#include "kinds/command/spec/needs.h"

#define BLOCK_BYTES 4096 /* a file or folder takes up to this much more than its size */
#define BUILD_REMEDY "Pass a requirements.txt as the packages, so that the fleet builds them"

struct order {
    const struct archive *packages;
    struct manifest       manifest;
    const struct command *environment;
    const char           *listed;   /* its interpreter */
    struct platform       platform; /* known only when the packages are to be unpacked */

    struct program_report *report;
};

static enum err check_platform(void *ctx, struct fault *why)
{
    struct order          *o = ctx;
    const struct manifest *m = &o->manifest;
    const struct platform *here = &o->platform;
    enum err               e = platform_probe(o->environment, &o->platform, why);

    if (e) {
        o->report->blames_environment = true;
    } else if (strcmp(m->abi, here->abi) != 0) {
        need_set(&o->report->need, NEED_ABI, m->abi);
        e = fault_set(why, ERR_PARAM, PACKAGES_ARE_FOR "%s, and %.200s on this worker is %s. " BUILD_REMEDY, m->abi,
                      o->listed, here->abi);
    } else if (strverscmp(m->glibc, here->glibc) > 0) {
        need_set(&o->report->need, NEED_GLIBC, m->glibc);
        e = fault_set(why, ERR_PARAM, "the packages need glibc %s, and this worker has %s. " BUILD_REMEDY, m->glibc,
                      here->glibc);
    }
    return e;
}

/* Returns whether the call that gave this result has made something. */
static bool count_made(int result, int64_t *made)
{
    *made += result >= 0;
    return result >= 0;
}

/* Replaces what the archive has under that name. */
static bool put_link(int folder, const char *name, const char *target, int64_t *made)
{
    *made -= !unlinkat(folder, name, 0);
    return count_made(symlinkat(target, folder, name), made);
}

static bool put_configuration(int root, const char *interpreter, int64_t *made)
{
    int  fd;
    bool is_written;

    *made -= !unlinkat(root, "pyvenv.cfg", 0);
    fd = openat(root, "pyvenv.cfg", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IRGRP | S_IROTH);
    is_written = count_made(fd, made) && dprintf(fd, "home = %.*s\ninclude-system-site-packages = false\n",
                                                 (int)(strrchr(interpreter, '/') - interpreter), interpreter) > 0;
    return fd >= 0 && close(fd) == 0 && is_written;
}

static enum err add_interpreter(const struct order *o, int root, int64_t *made, struct fault *why)
{
    const char       *executable = o->platform.executable;
    const char *const names[] = {"python", "python3", strrchr(o->listed, '/') + 1, strrchr(executable, '/') + 1};
    int               bin =
        count_made(mkdirat(root, "bin", S_IRWXU), made) || errno == EEXIST ? openat(root, "bin", OPEN_FOLDER) : -1;
    bool     is_done = bin >= 0 && put_configuration(root, executable, made);
    enum err e = ERR_OK;

    for (size_t i = 0; i < sizeof names / sizeof *names && is_done; i++)
        is_done = put_link(bin, names[i], executable, made);
    /* Fedora's Python looks in lib64. */
    is_done = is_done && (count_made(symlinkat("lib", root, "lib64"), made) || errno == EEXIST);
    if (!is_done)
        e = fault_set(why, disk_err() == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_BODY,
                      "adding bin/python3 and pyvenv.cfg to the packages: %s", strerror(errno));
    if (bin >= 0)
        close(bin);
    return e;
}

static enum err fill(const void *ctx, int root, int64_t *made, struct fault *why)
{
    const struct order *o = ctx;
    struct unpack_order order = {.root = root,
                                 .is_gzip = true,
                                 .files_max = o->manifest.files + 1,
                                 .bytes_max = o->manifest.bytes + MANIFEST_MAX,
                                 .made = made};
    enum err            e = unpack_archive(o->packages, &order, why);

    return e ? e : add_interpreter(o, root, made, why);
}

/* Refuses what can never fit. *bytes: what the packages take on the disk. */
static enum err check_size(const struct order *o, const struct package_limits *limits, uint64_t *bytes,
                           struct fault *why)
{
    if (manifest_check_limits(&o->manifest, o->packages->bytes, limits, why))
        return why->err = ERR_PARAM;
    *bytes = o->manifest.bytes + (o->manifest.files + 1) * BLOCK_BYTES;
    if (*bytes <= limits->cache_max && *bytes <= cache_capacity())
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "the packages need %llu bytes on the worker; leave some out, or have the operator %s",
                     (unsigned long long)*bytes,
                     *bytes > limits->cache_max ? "raise MILLRACE_PACKAGES_CACHE_MAX"
                                                : "set TMPDIR to a larger disk for the workers");
}

/* The executor's limit on file size is that of the job's result. */
static enum err open_without_file_limit(const struct cache_entry *entry, struct cached *out, struct fault *why)
{
    struct rlimit before;
    bool          is_raised = getrlimit(RLIMIT_FSIZE, &before) == 0 &&
                     setrlimit(RLIMIT_FSIZE, &(struct rlimit){before.rlim_max, before.rlim_max}) == 0;
    enum err e = cache_open(entry, out, why);

    if (is_raised)
        (void)setrlimit(RLIMIT_FSIZE, &before);
    return e;
}

enum err venv_open(const struct archive *packages, const struct command *environment,
                   const struct package_limits *limits, struct cached *out, struct program_report *report,
                   struct fault *why)
{
    struct order o = {
        .packages = packages, .environment = environment, .listed = environment->argv[0], .report = report};
    char               name[CACHE_NAME_BYTES];
    struct cache_entry entry = {.kind = CACHE_PACKAGES, .name = name, .check = check_platform, .fill = fill, .ctx = &o};
    enum err           e = manifest_read(packages->fd, &o.manifest, why);

    if (!e)
        e = check_size(&o, limits, &entry.bytes, why);
    if (e)
        return e;
    cache_name_packages(packages->id, o.listed, name);
    entry.others_max = limits->cache_max - entry.bytes;
    return open_without_file_limit(&entry, out, why);
}
