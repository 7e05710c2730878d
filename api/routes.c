/* SPDX-License-Identifier: Apache-2.0 */
/* routes.c - every call of the gateway, a row each. A named route that submits
 * is a kind and a content type in front of the same handler as POST /jobs/KIND.
 *
 * The same rows check the parameters (query.c) and are GET /openapi.json
 * (openapi.c). tests/behave/api/openapi/test_openapi.py makes every call, and finds what a
 * row lacks or says wrongly. */
#include "api/routes.h"

#include "api/auth/access.h"
#include "api/auth/session.h"
#include "api/blobs/blobs.h"
#include "api/blobs/environments.h"
#include "api/blobs/programs.h"
#include "api/blobs/urls.h"
#include "api/fleet/accounts.h"
#include "api/fleet/drain.h"
#include "api/fleet/events.h"
#include "api/fleet/history.h"
#include "api/fleet/scaling.h"
#include "api/fleet/stats.h"
#include "api/fleet/times.h"
#include "api/fleet/workers.h"
#include "api/groups/create.h"
#include "api/groups/discard.h"
#include "api/groups/group_list.h"
#include "api/groups/groups.h"
#include "api/groups/results.h"
#include "api/groups/states.h"
#include "api/input/space.h"
#include "api/jobs/bulk.h"
#include "api/jobs/counts.h"
#include "api/jobs/failing_hosts.h"
#include "api/jobs/jobs.h"
#include "api/jobs/list.h"
#include "api/jobs/pause.h"
#include "api/jobs/why.h"
#include "api/objects/list.h"
#include "api/objects/signing.h"
#include "api/openapi/openapi.h"
#include "api/page/page.h"
#include "api/repair/audit.h"
#include "api/repair/dead.h"
#include "api/reply/hold.h"
#include "api/results/output.h"
#include "api/results/pull.h"
#include "api/results/result.h"
#include "api/schedules/schedules.h"
#include "api/submit/batch.h"
#include "api/submit/submit.h"
#include "common/amount.h"
#include "common/broker/browse.h"

/* It would put each word of a row on a line of its own. */
/* clang-format off */
#define PARAMS(...) ((const struct call_param[]){__VA_ARGS__, {0}})
#define ANSWERS(...) ((const struct call_answer[]){__VA_ARGS__, {0}})
#define ERRORS(...) ((const enum err[]){__VA_ARGS__, ERR_OK})

#define NUMBER_MAX 999999999999999999 /* what eighteen digits hold */

#define PARAM(...) {__VA_ARGS__} /* inside of other macros */
#define WAIT PARAM("wait", "seconds", .help = "Seconds to wait for the job or group to end; at most 55.")
#define LIMIT PARAM("limit", "integer", 1, 1000, 100, .help = "Maximum number of entries.")
#define PAGE LIMIT, PARAM("after", "text", .help = "`next` of the previous page.")
#define FILTER                                                                                                         \
    PARAM("state", "State", .help = "Only jobs in this state."),                                                       \
        PARAM("kind", "Kind", .help = "Only jobs of this kind."),                                                      \
        PARAM("group", "text", .help = "Only jobs of this group: its id or name."),                                    \
        PARAM("job", "id", .help = "Only this job."),                                                                  \
        PARAM("pool", "text", .help = "Only jobs that are in this pool, or ended there."),                             \
        PARAM("label", "text", .help = "Only jobs with this label."),                                                  \
        PARAM("sender", "text", .help = "Only jobs sent by the key with this name."),                                  \
        PARAM("code", "ErrorCode", .help = "Only jobs whose error has this code."),                                    \
        PARAM("error", "text", .help = "Only jobs whose error contains this text, ignoring case."),                    \
        PARAM("cause", "text", .help = "Only jobs whose error has exactly this cause."),                               \
        PARAM("similar", "text", .help = "Only jobs whose error has this cause, apart from numbers."),                 \
        PARAM("raised", "integer", 1, 1, .help = "1: only jobs with Python calls that raised and were not rerun."),    \
        PARAM("handed_back", "integer", 1, 1, .help = "1: only jobs whose record has `handed_back`."),                 \
        PARAM("replaced", "integer", 0, 0, .help = "0: only jobs that no other job has replaced."),                    \
        PARAM("since", "time", .help = "Only jobs accepted at or after this time."),                                   \
        PARAM("before", "time", .help = "Only jobs accepted before this time.")
#define ACT                                                                                                            \
    FILTER, PARAM("dry_run", "integer", 0, 1, .help = "1: only count the jobs; change nothing."),                      \
        PARAM("wait", "integer", 0, 55, 50, .help = "Seconds to wait; the operation then continues in the background.")
#define IDS PARAM("ids", "range", 1, 1000, .help = "A:B: also return the job ids at positions A to B - 1; up to 1000.")

#define REPEATABLE                                                                                                     \
    PARAM("Idempotency-Key", "text", 1, IDEMPOTENCY_BYTES - 1, .help = "A repeat with this key gets the same response.")
#define VARIABLES PARAM("Millrace-Set", "text", .help = "For `set=-`: percent-encoded NAME=VALUE pairs, joined by &.")
#define STATED_DIGEST                                                                                                  \
    PARAM("Millrace-Digest", "text", 1, 64, .help = "Kind `run`: compare a repeat by this text, not by its body.")
#define CONDITIONS                                                                                                     \
    PARAM("If-None-Match", "text", .help = "Proceed only if the ETag differs."),                                       \
        PARAM("If-Match", "text", .help = "Proceed only if the ETag matches.")
#define IN_PART                                                                                                        \
    PARAM("Range", "text", .help = "`bytes=FROM-TO`: return only these bytes."),                                       \
        PARAM("If-Range", "text", .help = "Apply `Range` only if the ETag matches."), CONDITIONS

/* How every job is submitted; more: errors that only some kinds give. */
#define SUBMIT_WITH(more)                                                                                              \
    .space = SPACE_JOB, .params = PARAMS({"group", "text", .help = "Id or name of a group to add the job to."}),       \
    .headers = PARAMS(REPEATABLE, {"traceparent", "text", .help = "W3C trace context, for the logs."},                 \
                      VARIABLES, STATED_DIGEST),                                                                       \
    .errors = ERRORS(ERR_PARAM, ERR_JSON, ERR_SHAPE, ERR_BODY, ERR_REQUEST, ERR_NOT_FOUND, ERR_WRONG_STATE,            \
                     ERR_TOO_LARGE, ERR_MEDIA, ERR_KEY_REUSED, ERR_NO_BLOB, ERR_RESULT_LARGE, ERR_STORE_DOWN,          \
                     ERR_STORE_FULL, ERR_STORE_UNSAFE, ERR_BROKER_DOWN, ERR_UNKNOWN_OUTCOME, ERR_BUSY,                 \
                     ERR_DISK_FULL more)
/* For a route of one kind, to which MILLRACE_ACCEPTED_STATUS applies. */
#define SUBMIT SUBMIT_WITH(), .answers = ANSWERS({202, "Accepted"}, {200, "Accepted"})

/* How many are submitted in one call; with the errors of the call itself. */
#define SUBMIT_MANY(...)                                                                                               \
    .params = PARAMS({"first", "integer", 1, NUMBER_MAX, 1, .help = "Number of the first job in this body."}),         \
    .headers = PARAMS({"Idempotency-Key", "text", 1, BATCH_KEY_BYTES,                                                  \
                       .help = "Makes a resend safe: with each job's number, it forms that job's key."},               \
                      {"traceparent", "text", .help = "W3C trace context, for the logs."}),                            \
    .body = CALL_LINES "JobLine", .answers = ANSWERS({200, CALL_LINES "JobAnswer"}),                                   \
    .space = SPACE_BATCH, .errors = ERRORS(ERR_PARAM, ERR_REQUEST, ERR_STORE_UNSAFE, __VA_ARGS__)
#define OF_PROGRAMS , ERR_KEY, ERR_NO_PROGRAMS, ERR_NOT_ALLOWED, ERR_NO_RESULT, ERR_RESULT_GONE

#define JOB "Id of a job."
#define GROUP "Id or name of a group."
#define SCHEDULE "Id of a schedule."
#define BLOB "Name of a blob."

const struct route gateway_routes[] = {
    {"POST", "/matrix_multiplication", &submit_handler, "matrix", "application/json", ACCESS_SUBMIT,
     .help = "Submits a job that multiplies two matrices.",
     SUBMIT},
    {"PUT", "/enqueue", &submit_handler, "hash", NULL, ACCESS_SUBMIT,
     .help = "Submits a job that hashes the body (up to 16 MiB) repeatedly.",
     SUBMIT},
    {"POST", "/pullCompleted", &pull_handler, NULL, NULL, ACCESS_OPERATE,
     .help = "Returns completed hash jobs, newest first, each only once.",
     .instead = "get each job's result with GET /jobs/ID/result; this call takes those of all senders",
     .params = PARAMS({"top", "count", .help = "Jobs to return; at most 1000 per response.", .is_required = true}),
     .headers = PARAMS(REPEATABLE),
     .answers = ANSWERS({200, "Pulled[]"}),
     .errors = ERRORS(ERR_PARAM, ERR_REQUEST, ERR_STORE_DOWN)},

    {"POST", "/jobs/*/retry", &job_retry_handler, NULL, NULL, ACCESS_CHANGE_JOB,
     .help = "Retries a failed job with its original input.",
     .segment = JOB,
     .answers = ANSWERS({202, "Job"}),
     .errors = ERRORS(ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_GONE, ERR_STORE_DOWN, ERR_STORE_FULL, ERR_STORE_UNSAFE,
                      ERR_NOT_ALLOWED)},
    {"GET", "/jobs", &job_list_handler, NULL, NULL, ACCESS_LIST,
     .help = "Lists jobs, newest first. `next` is null on the last page.",
     .params = PARAMS(FILTER, {"short_id", "text", 8, 8, .help = "Only jobs whose id ends in these digits."}, PAGE),
     .answers = ANSWERS({200, "JobPage"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/jobs/counts", &job_counts_handler, NULL, NULL, ACCESS_LIST,
     .help = "Counts matching jobs by state, and the failed ones by error code.",
     .params = PARAMS(FILTER),
     .answers = ANSWERS({200, "Counts"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/jobs/failing-hosts", &failing_hosts_handler, NULL, NULL, ACCESS_LIST,
     .help = "Lists hosts on which a program fails although it succeeds on others.",
     .params = PARAMS({"group", "text", .help = "Only jobs of this group: its id or name."},
                      {"kind", "Kind", .help = "Only jobs of this kind."}),
     .answers = ANSWERS({200, "FailingHosts"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"POST", "/jobs", &batch_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Submits a batch of jobs as JSON lines, and returns one line per job.",
     SUBMIT_MANY(ERR_STORE_DOWN)},
    {"POST", "/jobs/retry", &jobs_retry_handler, NULL, NULL, ACCESS_BULK,
     .help = "Retries all matching failed jobs, or replaces matching jobs with changed ones.",
     .params = PARAMS(ACT,
                      {"program", "sha256", .help = "Replace jobs that have not completed with jobs of this program."},
                      {"data", "text[]",
                       .help = "Data for the replacement jobs. Giving `program` or `data` replaces both."},
                      {"packages", "sha256", .help = "Packages for the replacement jobs."},
                      {"set", "text[]", .help = "NAME=VALUE: a variable for the replacement jobs; others are kept."},
                      {"memory", "text",
                       .help = "Limit for the replacement jobs. If only limits change, running jobs are "
                               "replaced only with `state=in-progress`."},
                      {"cores", "integer", .help = "A new limit, like `memory`."},
                      {"timeout", "text", .help = "A new limit, like `memory`."},
                      {"attempts", "integer", .help = "A new limit, like `memory`."},
                      {"memory_max", "text", .help = "A new limit, like `memory`."},
                      {"job.pool", "text", .help = "Pool for the replacement jobs; `pool` is the filter."}),
     .headers = PARAMS(VARIABLES),
     .answers = ANSWERS({200, "Act"}, {202, "Act"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN, ERR_KEY, ERR_NO_PROGRAMS, ERR_NO_BLOB, ERR_BUCKET_UNLISTED,
                      ERR_NO_OBJECT, ERR_BUCKET_DENIED, ERR_BUCKET_DOWN, ERR_NOT_ALLOWED, ERR_STORE_UNSAFE)},
    {"DELETE", "/jobs", &jobs_cancel_handler, NULL, NULL, ACCESS_BULK,
     .help = "Cancels all matching jobs that have not ended.",
     .params = PARAMS(ACT),
     .answers = ANSWERS({200, "Act"}, {202, "Act"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"POST", "/jobs/forget", &jobs_forget_handler, NULL, NULL, ACCESS_BULK,
     .help = "Deletes all matching jobs that have ended, and their results.",
     .params = PARAMS(ACT),
     .answers = ANSWERS({200, "Act"}, {202, "Act"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/acts/*", &act_get_handler, NULL, NULL, ACCESS_SEE_BULK,
     .help = "Returns the progress of a bulk operation.",
     .segment = "Id of a bulk operation.",
     .answers = ANSWERS({200, "Act"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"POST", "/kinds/*/pause", &kind_pause_handler, NULL, NULL, ACCESS_OPERATE,
     .help = "Pauses a kind: none of its jobs starts. The pause survives restarts.",
     .segment = "Name of a kind.",
     .answers = ANSWERS({200, "KindState"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"POST", "/kinds/*/resume", &kind_resume_handler, NULL, NULL, ACCESS_OPERATE,
     .help = "Resumes a paused kind.",
     .segment = "Name of a kind.",
     .answers = ANSWERS({200, "KindState"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/jobs/*/result", &result_handler, NULL, NULL, ACCESS_SEE_JOB, .hold = HOLD_UNLESS_REPLICA,
     .help = "Returns a job's result in the format that `Accept` asks for.",
     .segment = JOB,
     .params = PARAMS(WAIT, {"rows", "window", .help = "A:B: only rows A to B - 1 of a matrix product."},
                      {"cols", "window", .help = "A:B: only columns A to B - 1 of a matrix product."},
                      {"reduce", "integer", 1, 256, .help = "N: a preview of a product, at most N x N numbers."},
                      {"accept", "text", .help = "Replaces the `Accept` header, for use in links."}),
     .headers = PARAMS(IN_PART),
     .answers = ANSWERS({200, CALL_RESULT}, {206, CALL_RESULT}, {304, NULL}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_ACCEPT, ERR_WRONG_STATE, ERR_NO_RESULT, ERR_RESULT_GONE,
                      ERR_PRECONDITION, ERR_RANGE, ERR_STORE_DOWN, ERR_BUSY)},
    {"GET", "/jobs/*/files", &files_handler, NULL, NULL, ACCESS_SEE_JOB, .hold = HOLD_UNLESS_REPLICA,
     .help = "Returns the files that a sent program wrote, if its job has no `collect`.",
     .segment = JOB,
     .params = PARAMS(WAIT),
     .headers = PARAMS(IN_PART),
     .answers = ANSWERS({200, "application/x-tar"}, {206, "application/x-tar"}, {304, NULL}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_NO_RESULT, ERR_RESULT_GONE, ERR_PRECONDITION,
                      ERR_RANGE, ERR_STORE_DOWN, ERR_BUSY)},
    {"GET", "/jobs/*/exception", &exception_handler, NULL, NULL, ACCESS_SEE_JOB, .hold = HOLD_UNLESS_REPLICA,
     .help = "Returns the data with which a kept process has failed the job, such as a pickled exception.",
     .segment = JOB,
     .params = PARAMS(WAIT),
     .answers = ANSWERS({200, "application/octet-stream"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_NO_RESULT, ERR_STORE_DOWN, ERR_BUSY)},
    {"GET", "/jobs/*/output", &output_handler, NULL, NULL, ACCESS_SEE_JOB,
     .help = "Returns what a job's program has printed, even while it runs.",
     .segment = JOB,
     .params = PARAMS({"follow", "integer", 0, 1, .help = "1: stream the output until the job ends."},
                      {"after", "integer", 0, INT64_C(1) << 52, .help = "`next` of the previous response."},
                      {"wait", "integer", 0, INT32_MAX, .help = "With JSON: seconds to wait for more output."},
                      {"encoding", "text", .help = "With JSON: `base64` returns the exact bytes."}),
     .answers = ANSWERS({200, "Output"}, {200, "text/plain"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_OUTPUT_GONE, ERR_STORE_DOWN)},
    {"GET", "/jobs/*/why", &why_handler, NULL, NULL, ACCESS_SEE_JOB,
     .help = "Explains what a job is waiting for, or how it ended.",
     .segment = JOB,
     .answers = ANSWERS({200, "Why"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/jobs/*/states", &job_states_handler, NULL, NULL, ACCESS_SEE_JOB,
     .help = "Returns the state of each tile of a large matrix product, as a letter.",
     .segment = JOB,
     .params = PARAMS(IDS),
     .answers = ANSWERS({200, "TileStates"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"POST", "/jobs/*", &submit_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Submits a job.",
     .answers = ANSWERS({202, "Accepted"}),
     SUBMIT_WITH(OF_PROGRAMS)},
    {"GET", "/jobs/*", &job_get_handler, NULL, NULL, ACCESS_SEE_JOB, .hold = HOLD_UNLESS_REPLICA,
     .help = "Returns a job's record.",
     .segment = JOB,
     .params = PARAMS(WAIT),
     .answers = ANSWERS({200, "Job"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"DELETE", "/jobs/*/result", &result_delete_handler, NULL, NULL, ACCESS_CHANGE_JOB,
     .help = "Deletes a job's result, or marks it as fetched.",
     .segment = JOB,
     .params = PARAMS({"fetched", "integer", 0, 1, .help = "1: only mark it; it stays until space is needed."}),
     .answers = ANSWERS({204, NULL}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_NO_RESULT, ERR_STORE_DOWN)},
    {"DELETE", "/jobs/*", &job_cancel_handler, NULL, NULL, ACCESS_CHANGE_JOB,
     .help = "Cancels a waiting or running job.",
     .segment = JOB,
     .answers = ANSWERS({202, "Job"}),
     .errors = ERRORS(ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_STORE_DOWN)},

    {"POST", "/schedules", &schedule_post_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Creates a schedule, which submits a job at recurring times. It replaces your schedule of that name.",
     .headers = PARAMS({"Idempotency-Key", "text", 0, IDEMPOTENCY_BYTES - 1,
                        .help = "A repeat with this key returns the existing schedule."}),
     .body = "NewSchedule",
     .answers = ANSWERS({201, "Schedule"}),
     .errors = ERRORS(ERR_PARAM, ERR_KEY_REUSED, ERR_JSON, ERR_TOO_LARGE, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_NO_BLOB,
                      ERR_SCHEDULE_LIMIT, ERR_STORE_DOWN, ERR_STORE_UNSAFE)},
    {"GET", "/schedules", &schedule_list_handler, NULL, NULL, ACCESS_LIST,
     .help = "Lists all schedules, the next due first.",
     .answers = ANSWERS({200, "ScheduleList"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"POST", "/schedules/*/run", &schedule_run_handler, NULL, NULL, ACCESS_CHANGE_SCHEDULE,
     .help = "Submits a schedule's job now, on behalf of the schedule's creator.",
     .segment = SCHEDULE,
     .headers = PARAMS(REPEATABLE),
     .answers = ANSWERS({202, "Accepted"}),
     .errors = ERRORS(ERR_PARAM, ERR_REQUEST, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_STORE_DOWN, ERR_STORE_UNSAFE,
                      ERR_BROKER_DOWN)},
    {"POST", "/schedules/*/pause", &schedule_pause_handler, NULL, NULL, ACCESS_CHANGE_SCHEDULE,
     .help = "Pauses a schedule until it is resumed.",
     .segment = SCHEDULE,
     .answers = ANSWERS({200, "Schedule"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"POST", "/schedules/*/resume", &schedule_resume_handler, NULL, NULL, ACCESS_CHANGE_SCHEDULE,
     .help = "Resumes a schedule. Runs that were due during the pause are skipped.",
     .segment = SCHEDULE,
     .answers = ANSWERS({200, "Schedule"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/schedules/*", &schedule_get_handler, NULL, NULL, ACCESS_SEE_SCHEDULE,
     .help = "Returns a schedule.",
     .segment = SCHEDULE,
     .answers = ANSWERS({200, "Schedule"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"DELETE", "/schedules/*", &schedule_delete_handler, NULL, NULL, ACCESS_CHANGE_SCHEDULE,
     .help = "Deletes a schedule, but not the jobs that it has submitted.",
     .segment = SCHEDULE,
     .answers = ANSWERS({200, "Schedule"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},

    {"POST", "/groups", &group_post_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Creates a group of jobs.",
     .params = PARAMS({"name", "text", 0, GROUP_NAME_BYTES,
                       .help = "Usable instead of the id; it means the caller's newest group with this name."},
                      {"callback", "text", 0, 2000, .help = "A URL to notify when the group ends."},
                      {"on_fail", "text",
                       .help = "`continue` (default); `stop`: the first failed job cancels the rest; N: the Nth does."},
                      {"retain", "text", .help = "How long its jobs are kept after the group ends."},
                      {"size", "integer", 1, ARRAY_MAX, .help = "Number of jobs to expect, with `index` from 1 on."},
                      {"description", "text", 0, GROUP_DESCRIPTION_BYTES, .help = "Free text: what its jobs do."}),
     .headers = PARAMS(REPEATABLE),
     .body = "GroupName",
     .answers = ANSWERS({201, "Group"}),
     .errors = ERRORS(ERR_PARAM, ERR_REQUEST, ERR_KEY_REUSED, ERR_JSON, ERR_TOO_LARGE, ERR_STORE_DOWN, ERR_STORE_FULL,
                      ERR_STORE_UNSAFE)},
    {"GET", "/groups", &group_list_handler, NULL, NULL, ACCESS_LIST,
     .help = "Lists groups, newest first.",
     .params = PARAMS(PAGE, {"name", "text", .help = "Only groups with this name."}),
     .answers = ANSWERS({200, "GroupPage"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/groups/*/states", &group_states_handler, NULL, NULL, ACCESS_SEE_GROUP,
     .help = "Returns the state of each job of a group, as a letter.",
     .segment = GROUP,
     .params = PARAMS(IDS),
     .answers = ANSWERS({200, "GroupStates"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"POST", "/groups/*/jobs", &batch_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Submits a batch of jobs to a group, like POST /jobs.",
     .segment = GROUP,
     SUBMIT_MANY(ERR_STORE_DOWN, ERR_NOT_FOUND)},
    {"POST", "/groups/*/close", &group_close_handler, NULL, NULL, ACCESS_CHANGE_GROUP,
     .help = "Closes a group: it accepts no more jobs, and ends when all of them have ended.",
     .segment = GROUP,
     .answers = ANSWERS({200, "Group"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/groups/*/ends", &group_ends_handler, NULL, NULL, ACCESS_SEE_GROUP,
     .help = "Lists a group's ended jobs, in the order in which they ended.",
     .segment = GROUP,
     .params = PARAMS({"after", "integer", 0, NUMBER_MAX, .help = "`next` of the previous response."}, LIMIT,
                      {"wait", "seconds", .help = "Seconds to wait for the next job or the group to end; at most 55."}),
     .answers = ANSWERS({200, "Ends"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/groups/*/results", &group_results_handler, NULL, NULL, ACCESS_SEE_GROUP,
     .help = "Returns the results of a group's ended jobs, as JSON lines or a tar.",
     .segment = GROUP,
     .params = PARAMS({"follow", "integer", 0, 1, .help = "1: stream the results until the group ends."},
                      {"order", "text", .help = "Order of the jobs: `ended` (default) or `submitted`."},
                      {"after", "text", .help = "With `order=submitted`: continue after the job with this id."},
                      {"from", "integer", 0, NUMBER_MAX, .help = "Continue after this `position`; 0: from the start."},
                      {"inline", "integer", 0, NUMBER_MAX, .help = "Omit results larger than this many bytes."},
                      {"encoding", "text", .help = "`base64`: return JSON results in base64 too."},
                      {"accept", "text", .help = "Replaces the `Accept` header, for use in links."}),
     .answers = ANSWERS({200, CALL_LINES "JobResult|MissingResult"}, {200, "application/x-tar"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"DELETE", "/groups/*/results", &group_discard_handler, NULL, NULL, ACCESS_CHANGE_GROUP,
     .help = "Deletes the results of some of a group's jobs, or marks them as fetched.",
     .segment = GROUP,
     .params = PARAMS({"ids", "text",
                       .help = "Up to 100 comma-separated ids of its completed jobs; others are ignored."},
                      {"fetched", "integer", 0, 1, .help = "1: only mark them; they stay until space is needed."}),
     .answers = ANSWERS({204, NULL}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/groups/*", &group_get_handler, NULL, NULL, ACCESS_SEE_GROUP,
     .help = "Returns a group, with the number of its jobs in each state.",
     .segment = GROUP,
     .params = PARAMS(WAIT),
     .answers = ANSWERS({200, "Group"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"DELETE", "/groups/*", &group_delete_handler, NULL, NULL, ACCESS_CHANGE_GROUP,
     .help = "Closes a group and cancels all its jobs that have not ended.",
     .segment = GROUP,
     .answers = ANSWERS({202, "Group"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},

    {"PUT", "/blobs", &blob_put_handler, NULL, NULL, ACCESS_UPLOAD, SPACE_UPLOAD,
     .help = "Uploads a file that jobs can use by its id.",
     .params = PARAMS({"sha256", "sha256", .help = "The file's checksum. The upload is refused if it differs."}),
     .body = "application/octet-stream",
     .answers = ANSWERS({201, "Blob"}),
     .errors = ERRORS(ERR_PARAM, ERR_BODY, ERR_DIGEST, ERR_TOO_LARGE, ERR_MEDIA, ERR_NO_BLOBS, ERR_DISK_FULL)},
    {"GET", "/blobs", &blob_list_handler, NULL, NULL, ACCESS_LIST_BLOBS,
     .help = "Lists the blobs whose names have a given prefix.",
     .params = PARAMS({"prefix", "text", .help = "The start of a name: at least a whole UUID.", .is_required = true}),
     .answers = ANSWERS({200, "BlobList"}),
     .errors = ERRORS(ERR_PARAM, ERR_NO_BLOBS)},
    {"PUT", "/blobs/*", &blob_put_handler, NULL, NULL, ACCESS_PUT_RESULT, SPACE_RESULT,
     .help = "Uploads the result of a job. For workers that share no directory with the gateway.",
     .segment = BLOB,
     .body = "application/octet-stream",
     .answers = ANSWERS({201, "Blob"}),
     .errors = ERRORS(ERR_PARAM, ERR_BODY, ERR_WRONG_STATE, ERR_TOO_LARGE, ERR_MEDIA, ERR_NO_BLOBS, ERR_DISK_FULL)},
    {"GET", "/blobs/*", &blob_get_handler, NULL, NULL, ACCESS_SEE_BLOB,
     .help = "Downloads a blob.",
     .segment = BLOB,
     .headers = PARAMS(IN_PART),
     .answers = ANSWERS({200, "application/octet-stream"}, {206, "application/octet-stream"}, {304, NULL}),
     .errors = ERRORS(ERR_NOT_FOUND, ERR_PRECONDITION, ERR_RANGE, ERR_NO_BLOBS)},
    {"POST", "/blobs/*/urls", &blob_urls_handler, NULL, NULL, ACCESS_PUT_RESULT, .hold = HOLD_NEVER,
     .help = "Signs a URL with which a worker reads or writes a blob in the fleet's bucket.",
     .segment = BLOB,
     .body = "BlobStep",
     .answers = ANSWERS({200, "BlobUrl"}),
     .errors = ERRORS(ERR_PARAM, ERR_JSON, ERR_TOO_LARGE, ERR_NO_BLOB, ERR_WRONG_STATE, ERR_NO_BLOBS, ERR_DISK_FULL,
                      ERR_STORE_DOWN, ERR_BUCKET_DOWN)},
    {"DELETE", "/blobs/*", &blob_delete_handler, NULL, NULL, ACCESS_CHANGE_BLOB,
     .help = "Deletes a blob that no job needs.",
     .segment = BLOB,
     .headers = PARAMS(CONDITIONS),
     .answers = ANSWERS({204, NULL}),
     .errors = ERRORS(ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_PRECONDITION, ERR_NO_BLOBS, ERR_STORE_DOWN)},

    {"GET", "/objects", &object_list_handler, NULL, NULL, ACCESS_SUBMIT,
     .help = "Lists a bucket's objects under a prefix. A page may be empty; `next` is null on the last one.",
     .params = PARAMS({"prefix", "text", .help = "s3://BUCKET/PREFIX", .is_required = true},
                      {"limit", "integer", 1, 1000, 1000, .help = "Maximum number of entries."},
                      {"after", "text", .help = "`next` of the previous page."}),
     .answers = ANSWERS({200, "ObjectPage"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_ALLOWED, ERR_NO_OBJECT, ERR_BUCKET_DENIED, ERR_BUCKET_DOWN)},
    {"POST", "/jobs/*/objects", &signing_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Signs URLs for a job's objects. Only for the worker that has claimed the job.",
     .segment = JOB,
     .body = "any{}",
     .answers = ANSWERS({200, "any{}"}),
     .errors = ERRORS(ERR_JSON, ERR_PARAM, ERR_WRONG_STATE, ERR_TOO_LARGE, ERR_NOT_ALLOWED, ERR_NO_OBJECT,
                      ERR_BUCKET_DENIED, ERR_BUCKET_DOWN, ERR_STORE_DOWN)},

    {"PUT", "/programs", &program_put_handler, NULL, NULL, ACCESS_SUBMIT, SPACE_UPLOAD,
     .help = "Uploads a program for `run` jobs: a tar, or one file.",
     .params = PARAMS({"name", "text", 1, 255, .help = "The body is one file with this name."},
                      {"base", "sha256", .help = "The body is a patch against the program with this id."}),
     .body = "application/octet-stream",
     .answers = ANSWERS({201, "Program"}, {200, "Program"}),
     .errors = ERRORS(ERR_PARAM, ERR_BODY, ERR_KEY, ERR_NO_PROGRAMS, ERR_TOO_LARGE, ERR_MEDIA, ERR_NO_BLOBS,
                      ERR_DISK_FULL, ERR_NO_BLOB)},
    {"GET", "/programs/*", &program_get_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Checks that the fleet has a program, and keeps it for another day.",
     .segment = "Id of a program.",
     .answers = ANSWERS({200, "Program"}),
     .errors = ERRORS(ERR_NOT_FOUND)},
    {"PUT", "/packages", &packages_put_handler, NULL, NULL, ACCESS_SUBMIT, SPACE_UPLOAD,
     .help = "Uploads an archive of Python packages for `run` jobs.",
     .params = PARAMS({"result", "id", .help = "Instead of a body: a completed job whose result is the archive."}),
     .body = "application/octet-stream",
     .answers = ANSWERS({201, "Packages"}, {200, "Packages"}),
     .errors = ERRORS(ERR_PARAM, ERR_BODY, ERR_KEY, ERR_NO_PROGRAMS, ERR_TOO_LARGE, ERR_MEDIA, ERR_NO_BLOBS,
                      ERR_DISK_FULL, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_NO_RESULT, ERR_RESULT_GONE)},
    {"GET", "/packages/*", &packages_get_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Checks that the fleet has a package archive, and keeps it for another day.",
     .segment = "Id of an archive.",
     .answers = ANSWERS({200, "Packages"}),
     .errors = ERRORS(ERR_NOT_FOUND)},
    {"PUT", "/data", &data_put_handler, NULL, NULL, ACCESS_SUBMIT, SPACE_UPLOAD,
     .help = "Uploads large read-only files for `run` jobs: a tar, or one file.",
     .params = PARAMS({"name", "text", 1, 255, .help = "The body is one file with this name."}),
     .body = "application/octet-stream",
     .answers = ANSWERS({201, "Data"}, {200, "Data"}),
     .errors = ERRORS(ERR_PARAM, ERR_BODY, ERR_KEY, ERR_NO_PROGRAMS, ERR_TOO_LARGE, ERR_MEDIA, ERR_NO_BLOBS,
                      ERR_DISK_FULL)},
    {"GET", "/data/*", &data_get_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Checks that the fleet has a data archive, and keeps it for another day.",
     .segment = "Id of an archive.",
     .answers = ANSWERS({200, "Data"}),
     .errors = ERRORS(ERR_NOT_FOUND)},
    {"GET", "/environments", &environments_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Lists the environments in which uploaded programs can run.",
     .params = PARAMS({"pool", "text", .help = "Describe the workers of this pool."},
                      {"cores", "text", .help = "Describe the pool that a job with these `cores` would run in."},
                      {"memory", "text", .help = "Describe the pool that a job with this `memory` would run in."}),
     .answers = ANSWERS({200, "EnvironmentList"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_ALLOWED, ERR_STORE_DOWN)},

    {"GET", "/dead", &dead_list_handler, NULL, NULL, ACCESS_WATCH,
     .help = "Lists messages that no worker could run as a job.",
     .params = PARAMS({"limit", "integer", 1, DEAD_READ_MAX, 100, .help = "Maximum number of entries."}),
     .answers = ANSWERS({200, "DeadList"}),
     .errors = ERRORS(ERR_PARAM, ERR_BROKER_AWAY, ERR_BUSY)},
    {"POST", "/dead/*/replay", &dead_replay_handler, NULL, NULL, ACCESS_OPERATE,
     .help = "Puts a dead message back into its queue.",
     .segment = "Id of a dead message.",
     .answers = ANSWERS({202, "Replayed"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_WRONG_STATE, ERR_BROKER_AWAY, ERR_BUSY, ERR_STORE_DOWN,
                      ERR_STORE_FULL, ERR_STORE_UNSAFE, ERR_UNKNOWN_OUTCOME, ERR_NOT_ALLOWED)},
    {"GET", "/audit", &audit_handler, NULL, NULL, ACCESS_WATCH,
     .help = "Checks that every accepted job is accounted for.",
     .answers = ANSWERS({200, "Audit"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN, ERR_BUSY)},

    {"GET", "/events", &events_handler, NULL, NULL, ACCESS_LIST,
     .help = "Streams the fleet's activity as server-sent events.",
     .params = PARAMS({"job", "id", .help = "Only events of this job and of its tiles."},
                      {"group", "text", .help = "Only events of the jobs of this group: its id or name."},
                      {"kind", "Kind", .help = "Only events of jobs of this kind."},
                      {"types", "text", .help = "Comma-separated: `job`, `fleet`, `status`, `workers`, `scaling`."}),
     .headers = PARAMS({"Last-Event-ID", "text", .help = "Continue after this event."}),
     .answers = ANSWERS({200, "text/event-stream"}),
     .errors = ERRORS(ERR_PARAM)},
    {"GET", "/history", &history_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Returns the fleet's recent history as time series.",
     .params = PARAMS({"hours", "integer", 1, 24, 1, .help = "Length of the history."}),
     .answers = ANSWERS({200, "History"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/history/times", &times_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Returns histograms of recent waiting and running times, by kind.",
     .params = PARAMS({"period", "integer", 60, 86400, 3600, .help = "How far to look back, in seconds."}),
     .answers = ANSWERS({200, "Times"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/accounts", &accounts_handler, NULL, NULL, ACCESS_LIST,
     .help = "Returns each sender's CPU seconds, slot seconds, jobs and bytes for a month or a day.",
     .params = PARAMS({"period", "text", .help = "A month (2027-01) or day (2027-01-31) in UTC. Default: this month."},
                      {"sender", "text", .help = "Only the key with this name. For a month, its days are listed too."}),
     .answers = ANSWERS({200, "Accounts"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/workers", &workers_handler, NULL, NULL, ACCESS_WATCH,
     .help = "Lists the workers, and what runs in each of their slots.",
     .answers = ANSWERS({200, "WorkerList"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"POST", "/hosts/*/drain", &drain_handler, NULL, NULL, ACCESS_OPERATE,
     .help = "Tells a host's workers to finish their jobs and exit.",
     .segment = "The workers' `host`, as in GET /workers.",
     .answers = ANSWERS({202, "Drain"}),
     .errors = ERRORS(ERR_PARAM, ERR_NOT_FOUND, ERR_STORE_DOWN)},
    {"GET", "/workers/*/drain", &drain_state_handler, NULL, NULL, ACCESS_WATCH,
     .help = "Reports whether a drained worker has exited. One that GET /workers omits may only be paused or cut off.",
     .segment = "Id of a drained worker.",
     .answers = ANSWERS({200, "DrainState"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/stats", &stats_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Returns statistics of jobs, queues and workers.",
     .answers = ANSWERS({200, "Stats"}),
     .errors = ERRORS(ERR_STORE_DOWN)},
    {"GET", "/scaling", &scaling_handler, NULL, NULL, ACCESS_FLEET, .hold = HOLD_NEVER,
     .help = "Returns how many slots each kind needs, and why.",
     .answers = ANSWERS({200, "Scaling"}),
     .errors = ERRORS(ERR_PARAM, ERR_STORE_DOWN)},
    {"GET", "/metrics", &metrics_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Returns metrics for Prometheus.",
     .answers = ANSWERS({200, "text/plain"})},
    {"GET", "/openapi.json", &openapi_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Returns the OpenAPI description of this API.",
     .answers = ANSWERS({200, "any{}"}),
     .errors = ERRORS(ERR_PARAM)},
    {"GET", "/healthz", &healthz_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Reports whether the gateway is alive.",
     .answers = ANSWERS({200, "Alive"})},
    {"GET", "/readyz", &readyz_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Reports whether the gateway can accept jobs.",
     .answers = ANSWERS({200, "Ready"}),
     .errors = ERRORS(ERR_STORE_DOWN, ERR_BROKER_DOWN, ERR_BUSY)},
    {"GET", "/", &page_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Serves the web page to a browser.",
     .answers = ANSWERS({200, "text/html"}, {304, NULL}),
     .errors = ERRORS(ERR_NOT_FOUND)},
    {"GET", "/page/*", &page_file_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Serves a file of the web page.",
     .segment = "Name of a file.",
     .answers = ANSWERS({200, "text/html"}, {200, "text/css"}, {200, "text/javascript"}, {304, NULL}),
     .errors = ERRORS(ERR_NOT_FOUND)},
    {"GET", "/session", &session_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Reports whether this browser may use the web page.",
     .answers = ANSWERS({200, "Session"})},
    {"POST", "/session", &session_begin_handler, NULL, NULL, ACCESS_FLEET,
     .help = "Signs this browser in with an API key.",
     .answers = ANSWERS({200, "Session"})},
    {"DELETE", "/session", &session_end_handler, NULL, NULL, ACCESS_OPEN,
     .help = "Signs this browser out.",
     .answers = ANSWERS({204, NULL})},
    {0},
};

/* Clients can take every connection of the other port: whoever watches over the gateway is not to take that for its
 * end. */
const struct route metrics_routes[] = {
    {"GET", "/metrics", &metrics_handler, .access = ACCESS_OPEN},
    {"GET", "/scaling", &cached_scaling_handler, .access = ACCESS_OPEN},
    {"GET", "/healthz", &healthz_handler, .access = ACCESS_OPEN},
    {"GET", "/readyz", &probe_handler, .access = ACCESS_OPEN},
    {0},
};
/* clang-format on */
