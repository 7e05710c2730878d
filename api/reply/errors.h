/* SPDX-License-Identifier: Apache-2.0 */
/* errors.h - error responses that several routes share. */
#ifndef MILLRACE_ERRORS_H
#define MILLRACE_ERRORS_H

#include "common/store/store.h"

struct request;

#define NO_STORE "Redis does not answer; nothing was accepted"

/* Answers that the store is full (STORE_FULL) or down (any other answer). */
void answer_store_error(struct request *r, enum store_answer answer);

/* Each answers 404. access.c uses the same functions for what belongs to another sender, so a client cannot tell the
 * two cases apart. answer_no_job first asks the store for a cause, so nothing else may answer the request after it. */
void answer_no_job(struct request *r, const char *id);
void answer_no_job_of(struct request *r, const char *id, const char *sender); /* names no cause of another's job */
void answer_no_group(struct request *r, const char *id);
void answer_no_act(struct request *r, const char *id);
void answer_no_schedule(struct request *r, const char *id);
void answer_no_blob(struct request *r, const char *name);

/* Answers a failed store call about the job in the path: 404 for STORE_GONE, else as answer_store_error. */
void answer_job_error(struct request *r, enum store_answer answer);

/* Returns the job id in the path (borrowed). If the id is not a UUID, answers 404 and returns NULL. */
const char *request_job_id(struct request *r);

/* The hook `cause` of http/http.h. */
const char *error_cause(const struct request *r, enum err err);

#endif
