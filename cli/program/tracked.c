/* SPDX-License-Identifier: Apache-2.0 */
/* tracked.c - see the header. clients/python/millrace/_program/tracked.py does the same. */
#include "cli/program/tracked.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/textfile.h"

#define LISTING_MAX ((size_t)1 << 30)

struct repository {
    char        *root;    /* owned */
    struct buf   listing; /* paths from the root, each with a NUL */
    const char **paths;   /* owned list of those, sorted as git's index is */
    size_t       count;
    bool         has_failed;
};

size_t repository_root_length(const char *path, size_t otherwise)
{
    for (size_t len = strlen(path); len; len = (size_t)((const char *)memrchr(path, '/', len) - path)) {
        char *git = xprintf("%.*s/.git", (int)len, path);
        bool  exists = !access(git, F_OK);

        free(git);
        if (exists)
            return len;
    }
    return otherwise;
}

/* The repository may be a stranger's, and its configuration can name commands for the file system monitor and for the
 * fetches of a partial clone. In a hook of git, the dropped variables name another repository's index. */
static bool start_git(const char *root, int output, pid_t *pid)
{
    const char *const          words[] = {"env",
                                          "-uGIT_DIR",
                                          "-uGIT_WORK_TREE",
                                          "-uGIT_INDEX_FILE",
                                          "GIT_ALLOW_PROTOCOL=none",
                                          "git",
                                          "-C",
                                          root,
                                          "-c",
                                          "core.fsmonitor=",
                                          "ls-files",
                                          "-z",
                                          NULL};
    posix_spawn_file_actions_t files;
    int                        error;

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    error = posix_spawnp(pid, words[0], &files, NULL, (char *const *)words, environ);
    posix_spawn_file_actions_destroy(&files);
    return !error;
}

static bool read_listing(struct repository *r)
{
    int   ends[2], status = -1;
    pid_t pid;
    bool  is_started, is_read;

    if (pipe2(ends, O_CLOEXEC))
        return false;
    is_started = start_git(r->root, ends[1], &pid);
    close(ends[1]);
    is_read = is_started && !read_to_end(ends[0], LISTING_MAX, &r->listing);
    close(ends[0]);
    if (is_started)
        (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    return is_read && !status;
}

static const struct repository *find_repository(struct tracked *t, const char *root, size_t len)
{
    struct repository *r;

    for (size_t i = t->count; i--;)
        if (span_is(root, len, t->repositories[i].root))
            return &t->repositories[i];
    t->repositories = xrealloc(t->repositories, (t->count + 1) * sizeof *t->repositories);
    r = &t->repositories[t->count++];
    *r = (struct repository){.root = xprintf("%.*s", (int)len, root)};
    r->has_failed = !read_listing(r);
    for (size_t at = 0; at < r->listing.len; at++)
        r->count += !r->listing.data[at];
    r->paths = (const char **)xcalloc(r->count + 1, sizeof *r->paths);
    for (size_t i = 0, at = 0; i < r->count; at += strlen(r->paths[i++]) + 1)
        r->paths[i] = r->listing.data + at;
    return r;
}

static int by_path(const void *path, const void *listed) { return strcmp(path, *(const char *const *)listed); }

static int by_start(const void *start, const void *listed)
{
    return strncmp(start, *(const char *const *)listed, strlen(start));
}

static bool is_listed(const struct repository *r, const char *path)
{
    char *folder = xprintf("%s/", path);
    bool  is_found = bsearch(path, (const void *)r->paths, r->count, sizeof *r->paths, by_path) ||
                    bsearch(folder, (const void *)r->paths, r->count, sizeof *r->paths, by_start);

    free(folder);
    return is_found;
}

enum tracking tracked_has(struct tracked *t, const char *path)
{
    char                    *parent = xprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    size_t                   len = repository_root_length(parent, 0);
    const struct repository *r = len ? find_repository(t, path, len) : NULL;

    free(parent);
    if (r && r->has_failed)
        return TRACKING_GIT_FAILED;
    return r && is_listed(r, path + len + 1) ? TRACKING_YES : TRACKING_NO;
}

void tracked_free(struct tracked *t)
{
    for (size_t i = 0; i < t->count; i++) {
        free(t->repositories[i].root);
        free((void *)t->repositories[i].paths);
        buf_free(&t->repositories[i].listing);
    }
    free(t->repositories);
    *t = (struct tracked){0};
}
