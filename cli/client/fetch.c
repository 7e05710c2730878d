/* SPDX-License-Identifier: Apache-2.0 */
/* fetch.c - see the header. */
#include "cli/client/fetch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/durable.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "cli/replace.h"
#include "common/job/object.h"
#include "common/str.h"

#define SHOWN_FROM_BYTES (8u << 20)
#define SHOWN_EACH_MS 200

bool file_is_called(const char *file, const char *extension)
{
    size_t len = strlen(file), extension_len = strlen(extension);

    return len >= extension_len && !strcasecmp(file + len - extension_len, extension);
}

uint64_t file_bytes(const char *file)
{
    struct stat st;

    return !stat(file, &st) && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
}

enum outcome fetch_shown(struct http *h, struct transfer *t, const char *what, const uint64_t *done, uint64_t total)
{
    if (total < SHOWN_FROM_BYTES || !isatty(STDERR_FILENO))
        return http_do(h, t);
    http_start(h, t);
    while (t->exchange && !interrupt_count()) {
        http_run(h, SHOWN_EACH_MS);
        progress_show_share(what, *done, total);
    }
    fputs(PROGRESS_WIPE, stderr);
    http_abort(h, t);
    return t->outcome;
}

static enum outcome local_fault(struct transfer *t, const char *file)
{
    snprintf(t->reason, sizeof t->reason, "%s: %s", file, strerror(errno));
    return t->outcome = EXIT_LOCAL;
}

static enum outcome into_open(struct http *h, struct transfer *t, const char *file)
{
    t->into_fd = open(file, O_WRONLY | O_CLOEXEC);
    if (t->into_fd < 0)
        return local_fault(t, file);
    http_do(h, t);
    if (close(t->into_fd) && t->outcome == EXIT_OK)
        local_fault(t, file);
    return t->outcome;
}

/* The name behind a link, so that the rename replaces what it leads to; owned by the caller. */
static char *place_of(const char *file)
{
    char *real = realpath(file, NULL);

    return real ? real : xstrdup(file);
}

static enum outcome into_place(struct http *h, struct transfer *t, const char *file)
{
    char *place = place_of(file);
    char *part = replace_draft_name(place);

    t->into = part;
    t->into_mode = replace_draft_mode(place);
    if (http_do(h, t) == EXIT_OK && (errno = replace_file(part, place)))
        local_fault(t, file);
    if (t->outcome != EXIT_OK)
        unlink(part);
    else
        durable_add(place);
    t->into = NULL;
    free(part);
    free(place);
    return t->outcome;
}

enum outcome fetch_into(struct http *h, struct transfer *t, const char *file)
{
    struct stat st;

    if (file && object_has_scheme(file)) {
        snprintf(t->reason, sizeof t->reason,
                 "%s: the client writes only local files; a job writes an object if its submit has --out s3://...",
                 file);
        return t->outcome = EXIT_USAGE;
    }
    if (file && replace_is_foreign_link(file)) {
        snprintf(t->reason, sizeof t->reason, "%s " FOREIGN_LINK, file);
        return t->outcome = EXIT_LOCAL;
    }
    if (file) {
        if (!stat(file, &st) && !S_ISREG(st.st_mode))
            return into_open(h, t, file);
        return into_place(h, t, file);
    }
    fflush(stdout);
    durable_add(NULL);
    t->into_fd = STDOUT_FILENO;
    return http_do(h, t);
}
