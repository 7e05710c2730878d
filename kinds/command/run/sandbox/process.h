/* SPDX-License-Identifier: Apache-2.0 */
/* process.h - reads /proc for one process or thread, which may exit at any moment. */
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

/* Returns false if the process is gone. */
bool process_read(pid_t pid, struct process *out);

/* Reads up to capacity - 1 bytes of /proc/PID/NAME and appends a NUL. Returns the number read; 0 on any error. */
size_t process_file(pid_t pid, const char *name, char *out, size_t capacity);

/* Opens the folder /proc/PID/NAME (owned). Returns NULL with errno set on failure. */
DIR *process_folder(pid_t pid, const char *name);

/* Opens /proc/PID/NAME for reading. Returns an owned descriptor, or -1 with errno. */
int process_open(pid_t pid, const char *name);

#endif
