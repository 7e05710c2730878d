/* SPDX-License-Identifier: Apache-2.0 */
/* job_error.h - the `error`, `raised`, `handed_back`, `lost` and `stderr` objects of a job, wherever they appear. */
#ifndef MILLRACE_REPLY_JOB_ERROR_H
#define MILLRACE_REPLY_JOB_ERROR_H

#include <stddef.h>

struct buf;
struct record;

/* The store keeps an error's text as "CAUSE\nDETAIL", or as one line that is both. Returns the length of the cause. */
size_t job_error_cause_len(const char *stored, size_t len);

/* Appends ,"error":{...}. stored: len bytes in that form. output: the program's last lines; "" leaves them out. */
void job_error_put(struct buf *out, const char *code, const char *stored, size_t len, const char *output);

/* Appends ,"raised":{...} if the job has completed and calls of it raised an exception. */
void job_raised_put(struct buf *out, const struct record *record);

/* Appends ,"handed_back":{...} if the job is live, and was handed back this often without a checkpoint. */
#define HANDED_BACK_MIN 3
void job_handed_back_put(struct buf *out, const struct record *record);

/* Appends ,"lost":{...} and ,"stderr":{...} if the job has completed and has them. */
void job_remarks_put(struct buf *out, const struct record *record);

#endif
