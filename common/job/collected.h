/* SPDX-License-Identifier: Apache-2.0 */
/* collected.h - names in the tar of a program's files (docs/reference/programs.md). Hidden folders are not
 * collected, so no file of a program has one of these names. */
#ifndef MILLRACE_JOB_COLLECTED_H
#define MILLRACE_JOB_COLLECTED_H

#include <stdbool.h>

#define COLLECTED_TYPE "application/vnd.millrace.files+tar"

#define COLLECTED_OWN ".millrace/"
#define COLLECTED_RESULT COLLECTED_OWN "result"   /* the first entry: the file {out}, or else standard output */
#define COLLECTED_SENT COLLECTED_OWN "sent"       /* hex SHA-256 of the sent file that has the next entry's path */
#define COLLECTED_OUT COLLECTED_OWN "out/"        /* precedes the paths of a folder {out} */
#define COLLECTED_REMOVED COLLECTED_OWN "removed" /* the path of one sent file or folder that the program removed */
#define COLLECTED_UNSAVED COLLECTED_OWN "unsaved" /* one path whose change was lost when the program resumed */

/* Bytes of the tars that are kept for the jobs of one group, or for a single job, without `collect`. */
#define COLLECTED_KEPT_MAX (256ULL << 20)

/* Whether a regular file of this name is collected although it is hidden. A Zarr store is wrong without these. */
bool collected_is_zarr(const char *name);

/* Whether a file or folder of this name is left out without a warning. */
bool collected_is_cache(const char *name);

/* Whether the path is left out for being hidden, or in a hidden folder. is_file: it is a regular file. */
bool collected_is_hidden(const char *path, bool is_file);

bool collected_is_in_cache(const char *path);

#endif
