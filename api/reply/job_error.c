/* SPDX-License-Identifier: Apache-2.0 */
/* job_error.c - splits the stored text of an error into cause and detail. */
#include "api/reply/job_error.h"

#include <string.h>

#include "common/buf.h"
#include "common/store/record.h"

size_t job_error_cause_len(const char *stored, size_t len)
{
    const char *end = memchr(stored, '\n', len);

    return end ? (size_t)(end - stored) : len;
}

void job_error_put(struct buf *out, const char *code, const char *stored, size_t len, const char *output)
{
    size_t cause_len = job_error_cause_len(stored, len);
    size_t detail_at = cause_len + 1 < len ? cause_len + 1 : 0;

    buf_text(out, ",\"error\":{\"code\":");
    buf_json(out, code);
    buf_text(out, ",\"cause\":");
    buf_json_bytes(out, stored, cause_len);
    buf_text(out, ",\"detail\":");
    buf_json_bytes(out, stored + detail_at, len - detail_at);
    if (*output) {
        buf_text(out, ",\"output\":");
        buf_json(out, output);
    }
    buf_text(out, "}");
}

void job_raised_put(struct buf *out, const struct record *record)
{
    if (record->state != JOB_COMPLETED || !record->raised)
        return;
    buf_printf(out, ",\"raised\":{\"calls\":%lld,\"cause\":", (long long)record->raised);
    buf_json(out, record->raised_cause);
    buf_text(out, "}");
}

void job_handed_back_put(struct buf *out, const struct record *record)
{
    if (record->handed_back < HANDED_BACK_MIN || job_state_is_terminal(record->state))
        return;
    buf_printf(out,
               ",\"handed_back\":{\"times\":%lld,\"says\":\"It was handed back %lld times without a checkpoint, "
               "because its workers stopped. Let it save checkpoints, or start a worker that stays long enough.\"}",
               (long long)record->handed_back, (long long)record->handed_back);
}

void job_remarks_put(struct buf *out, const struct record *record)
{
    if (record->state == JOB_COMPLETED && record->remarks)
        buf_text(out, record->remarks);
    if (record->guard_ms)
        buf_printf(out, ",\"starts\":%lld", (long long)record->attempt);
}
