/* SPDX-License-Identifier: Apache-2.0 */
/* process.c - readers for /proc/PID. */
#include "kinds/command/run/sandbox/process.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PATH_BYTES 64

int process_open(pid_t pid, const char *name)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return open(path, O_RDONLY | O_CLOEXEC);
}

size_t process_file(pid_t pid, const char *name, char *out, size_t capacity)
{
    int     fd = process_open(pid, name);
    ssize_t got = fd < 0 ? 0 : read(fd, out, capacity - 1);

    if (fd >= 0)
        close(fd);
    got = got < 0 ? 0 : got;
    out[got] = '\0';
    return (size_t)got;
}

DIR *process_folder(pid_t pid, const char *name)
{
    char path[PATH_BYTES];

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return opendir(path);
}

bool process_read(pid_t pid, struct process *out)
{
    char        line[128]; /* "PID (NAME) STATE PARENT ..", where NAME may contain any byte */
    const char *name = process_file(pid, "stat", line, sizeof line) ? strchr(line, '(') : NULL;
    const char *end = name ? strrchr(name, ')') : NULL;

    if (!end || strlen(end) < sizeof ") R 1")
        return false;
    *out = (struct process){.state = end[2], .parent = (pid_t)strtol(end + 3, NULL, 10)};
    snprintf(out->name, sizeof out->name, "%.*s", (int)(end - name - 1), name + 1);
    for (char *c = out->name; *c; c++)
        if (*c < ' ' || *c > '~')
            *c = '?';
    return true;
}
