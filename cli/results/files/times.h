/* SPDX-License-Identifier: Apache-2.0 */
/* times.h - gives the collected files of one run the order of times that they had on the worker.
 *
 * The worker's times themselves would not do: its clock may differ from ours, and a result must be newer than the
 * local files that it was made from. clients/python/millrace/_executor/times.py does the same. */
#ifndef MILLRACE_CLI_TIMES_H
#define MILLRACE_CLI_TIMES_H

#include <stdint.h>

#include "common/buf.h"

#define NS_PER_SECOND INT64_C(1000000000)

/* Starts as zeros. */
struct file_times {
    struct buf files;
    int64_t    latest_ns; /* that any file was given; the next run starts there */
};

/* For a regular file that was just written or touched. digest: of its contents. */
void times_add(struct file_times *t, const char *path, const char *digest, int64_t worker_ns);

/* Sets the times of the added files, as far as the file system allows, and frees the list. */
void times_apply(struct file_times *t);

#endif
