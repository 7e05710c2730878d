/* SPDX-License-Identifier: Apache-2.0 */
/* lent.h - checks a job that the parameter `result` names. */
#ifndef MILLRACE_INPUT_LENT_H
#define MILLRACE_INPUT_LENT_H

#include "common/store/store.h"

/* reply: of store_lend. ERR_NOT_FOUND, ERR_STORE_DOWN, ERR_WRONG_STATE, ERR_NO_RESULT, ERR_PARAM. */
enum err lent_check(const char *job, const struct store_reply *reply, struct fault *why) MUST_CHECK;

/* For a result that is not where the record says. ERR_RESULT_GONE. */
enum err lent_refuse_gone(const char *job, struct fault *why);

#endif
