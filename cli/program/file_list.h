/* SPDX-License-Identifier: Apache-2.0 */
/* file_list.h - the files that a job finds in its working directory, and where each comes from. */
#ifndef MILLRACE_CLI_FILE_LIST_H
#define MILLRACE_CLI_FILE_LIST_H

#include <stdbool.h>
#include <sys/stat.h>

#include "common/buf.h"

enum { PART_OBJECT = -1, PART_PROGRAM = 0 }; /* the archives of data count from 1 */

/* Changes whenever the file does. It has no padding. */
struct file_stamp {
    uint64_t        device, inode, size;
    struct timespec modified, changed;
};

struct sent_file {
    char             *name;     /* owned: in the working directory; an empty folder ends with a slash */
    char             *path;     /* owned: on disk, or the address of an object */
    char             *contents; /* owned: stamp.size bytes of a file that is not on disk; else NULL */
    struct file_stamp stamp;    /* when it was listed */
    bool              is_executable;
    mode_t            closed; /* tar_closed of its mode */
    uint32_t          mtime;  /* in its archive */
    int               part;
};

struct file_list {
    struct sent_file *files; /* owned */
    size_t            count;
    bool              may_come_back; /* the jobs collect, so private files are sent as private */
    bool              needs_times;   /* the program compares them, as a build tool does */
};

struct file_stamp file_stamp_of(const struct stat *s);

bool sent_file_is_folder(const struct sent_file *file);

/* What the file adds to a tar, with its headers. */
uint64_t sent_file_tar_bytes(const struct sent_file *file);

void sent_file_fini(struct sent_file *file);

/* file is taken. */
void file_list_add(struct file_list *list, struct sent_file file);

/* Sorts by name, which the next two functions need. */
void file_list_sort(struct file_list *list);

/* NULL if there is none. */
const struct sent_file *file_list_find(const struct file_list *list, const char *name);

/* True if the relative path, such as "./a//b", leads to a file or folder of the list. */
bool file_list_has(const struct file_list *list, const char *path);

/* The size of the tar with the files of this part. */
uint64_t file_list_tar_bytes(const struct file_list *list, int part);

/* Returns (owned) "2.1 GiB in 12 files; the largest: a/b.bin (2.0 GiB), ..." for the local files. */
char *file_list_describe(const struct file_list *list);

void file_list_free(struct file_list *list);

#endif
