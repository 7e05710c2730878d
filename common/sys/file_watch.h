/* SPDX-License-Identifier: Apache-2.0 */
/* file_watch.h - notices by stat that a daemon should read a file again. */
#ifndef MILLRACE_FILE_WATCH_H
#define MILLRACE_FILE_WATCH_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "common/err.h"

/* Zeroed at first. */
struct file_watch {
    struct stat seen;        /* at the last poll; zero if the file was missing */
    bool        is_replaced; /* the file has lost its name, and only a mount still leads to it */

    char outer_name[NAME_MAX + 1]; /* if it is mounted by itself: its name outside the mount, at the start */
};

/* For the log, after the name of a file that is_replaced. */
#define FILE_WATCH_REPLACED                                                                                            \
    " is mounted by itself and was replaced outside, so the old one is still read: restart the gateway, and mount "    \
    "its folder instead"

/* Call it before the first read. */
void file_watch_start(struct file_watch *w, const char *path);

/* The same for a file that grants access. ERR_CONFIG, with the setting's name, if a replacement of the file would not
 * arrive at this path. */
enum err file_watch_require(struct file_watch *w, const char *setting, const char *path, struct fault *why) MUST_CHECK;

/* Returns whether the file has changed, appeared or disappeared since the last call. A pipe never changes, because it
 * can be read only once. */
bool file_watch_poll(struct file_watch *w, const char *path);

#endif
