/* SPDX-License-Identifier: Apache-2.0 */
/* process.h - what /proc says about one process or thread, which may end at any moment. */
#ifndef MILLRACE_COMMAND_PROCESS_H
#define MILLRACE_COMMAND_PROCESS_H

#include <dirent.h>
#include <stdbool.h>
#include <sys/types.h>

struct process {
    char  name[16]; /* printable ASCII */
    char  state;    /* the letter that ps shows */
    pid_t parent;
};

/* False: it is gone. */
bool process_read(pid_t pid, struct process *out);

/* Reads less than `room` bytes of /proc/PID/NAME and ends them with a NUL. Returns how many; 0 on any error. */
size_t process_file(pid_t pid, const char *name, char *out, size_t room);

/* The folder /proc/PID/NAME; owned. NULL: errno. */
DIR *process_folder(pid_t pid, const char *name);

#endif
