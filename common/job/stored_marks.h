/* SPDX-License-Identifier: Apache-2.0 */
/* stored_marks.h - reads the marks that releases before 0.7.0 put into a message's params. Such messages may still be
 * in the broker, in Redis or in a blob.
 *
 *   "job.output":1     the job has the option output_object
 *   "job.pool":"NAME"  it has the option pool; "" stands for excludes_default
 *   "job.cores":"N"    the option cores of a job in place, whose header says 1024; "" if it has none */
#ifndef MILLRACE_STORED_MARKS_H
#define MILLRACE_STORED_MARKS_H

struct msg;

/* Removes the marks from the params, and sets the fields that they stand for. */
void stored_marks_read(struct msg *m);

#endif
