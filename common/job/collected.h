/* SPDX-License-Identifier: Apache-2.0 */
/* collected.h - names in the result of a job with collect=1, a tar (docs/guide/programs.md). Hidden files are not
 * collected, so no file of a program has one of these names. */
#ifndef MILLRACE_JOB_COLLECTED_H
#define MILLRACE_JOB_COLLECTED_H

#define COLLECTED_TYPE "application/vnd.millrace.files+tar"

#define COLLECTED_OWN ".millrace/"
#define COLLECTED_RESULT COLLECTED_OWN "result" /* the first entry: the file {out}, or else standard output */
#define COLLECTED_SENT COLLECTED_OWN "sent"     /* hex SHA-256 of the sent file that has the next entry's path */
#define COLLECTED_OUT COLLECTED_OWN "out/"      /* precedes the paths of a folder {out} */

#endif
