/* SPDX-License-Identifier: Apache-2.0 */
/* lent.c - turns the store's reply about a result into an error for the client. */
#include "api/input/lent.h"

#include "api/reply/errors.h"

enum err lent_check(const char *job, const struct store_reply *reply, struct fault *why)
{
    const struct record *record = reply->record;

    if (reply->answer == STORE_GONE)
        return fault_set(why, ERR_NOT_FOUND, "result names the job %s, which is not there, or has expired", job);
    if (reply->answer != STORE_OK)
        return fault_set(why, ERR_STORE_DOWN, NO_STORE);
    if (!job_state_is_terminal(record->state))
        return fault_set(why, ERR_WRONG_STATE, "result names the job %s, which is %s; wait for it, or use result_of",
                         job, job_state_name(record->state));
    if (record->state != JOB_COMPLETED)
        return fault_set(why, ERR_NO_RESULT, "result names the job %s, which has ended as %s", job,
                         job_state_name(record->state));
    if (*record->written)
        return fault_set(why, ERR_PARAM, "the result of the job %s is the object %s; name that as input", job,
                         record->options[JOB_OPTION_output_object]);
    if (record->members_total)
        return fault_set(why, ERR_PARAM, "the result of the job %s is in tiles; download it and upload it as a blob",
                         job);
    return ERR_OK;
}

enum err lent_refuse_gone(const char *job, struct fault *why)
{
    return fault_set(why, ERR_RESULT_GONE, "the result of the job %s was deleted or lost; run that job again", job);
}
