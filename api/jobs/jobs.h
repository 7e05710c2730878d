/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.h - one job's record: GET /jobs/ID[?wait=S], DELETE /jobs/ID, POST /jobs/ID/retry. */
#ifndef MILLRACE_JOBS_H
#define MILLRACE_JOBS_H

#include "api/gateway.h"

extern const struct handler job_get_handler, job_cancel_handler, job_retry_handler;

/* Answers the request with the record, or with what the store said instead. */
void answer_record(struct request *r, int status, const struct record *record);
void answer_store_trouble(struct request *r, enum store_answer answer);

/* The id in the path, or NULL after a 404 was given; whether the job of a reply has ended. */
const char *request_job_id(struct request *r);
bool        job_has_ended(const struct store_reply *reply);
void        answer_no_job(struct request *r, const char *id);

/* Answers with what the store said of the job in the path, other than STORE_OK. */
void answer_job_trouble(struct request *r, enum store_answer answer);

#endif
