/* SPDX-License-Identifier: Apache-2.0 */
/* record.h - one job as the store knows it. lua/lib/lib.lua lists the fields. */
#ifndef MILLRACE_RECORD_H
#define MILLRACE_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "common/job/job.h"
#include "common/job/msg.h"

#define PARAMS_PIECES 10 /* a digit numbers their fields */

/* Times are wall ms, 0 while they have not come. Strings are NUL-terminated,
 * "" where absent; the pointers are borrowed from the reply they came with. */
struct record {
    char           id[JOB_ID_BYTES];
    char           kind[KIND_BYTES];
    enum job_state state;
    int64_t        fence;
    int64_t        attempt, max_attempts, errors, losses;
    int64_t        created_ms, queued_ms, started_ms, finished_ms;
    int64_t        next_attempt_ms, deadline_ms;
    int64_t        resumed_ms;         /* when the checkpoint was made with which it last began to run; 0: without */
    int64_t        handed_back;        /* attempts since the last checkpoint that a stopping worker interrupted */
    int64_t        cpu_ms, peak_bytes; /* that the last run has used; 0: not known */
    int64_t        fetched_ms;         /* the result was marked as fetched then */
    int64_t        removed_ms;         /* the result was discarded then, because somebody had it */
    const char    *evicted;            /* the shortage for which it was discarded, if any */
    int64_t        kept_until_ms;      /* its expiry, if that is extended because the result is unfetched */
    double         progress;           /* 0 to 1 */
    const char    *worker;             /* owner of the last claim */
    const char    *error_code, *error_detail; /* the detail may start with a line that has the cause */
    const char    *error_output;              /* the last lines of the program that failed */
    const char    *exception;                 /* in base64, what it answered as a kept process; "" without */
    int64_t        raised;                    /* calls that raised an exception, such as raised_cause */
    const char    *raised_cause;
    const char    *blocked; /* why no live worker fits it, or "" */
    const char    *tries;        /* earlier runs, as lua/lib/lib.lua has them */
    const char    *grown;        /* earlier sizes, likewise; NULL without */
    const char    *content_type; /* of the result */
    int64_t        result_bytes; /* -1: no result */
    const char    *result_blob;  /* name of the blob that is the result; "" when it is in the store, or in the tiles */
    const char    *files_blob;  /* the same for the files that are kept beside it; "" without */
    const char    *verified;    /* JSON of the check it stood; "" without */
    const char    *written;     /* JSON of the output object, which has the result; "" without */
    const char    *called;      /* JSON: what came of telling its callback; "" without */
    const char    *options[JOB_OPTION_COUNT]; /* of common/job/job_options.def; NULL where it has none */
    const char    *params[PARAMS_PIECES];     /* together a JSON object, if it is kept; NULL after the last */
    const char    *remarks;                   /* JSON members such as `lost`, each after a comma */
    int64_t        guard_ms;                  /* > 0: it has been claimed to run in place (in_place.lua) */
    int64_t        lease_ms;                  /* wall: the end of its last lease */
    const char    *placed;                    /* the pool that has it; "" or NULL for the default pool */
    const char    *replaced_by;               /* the job that has replaced it; "" without */
    const char    *waits; /* ids of jobs and groups, with commas between, for whose end it waits; "" of none */
    const char    *said;  /* where its output is kept: output_archive.lua; "" when it is not in a blob */
    char           parent[JOB_ID_BYTES];        /* of a tile, else "" */
    int64_t        member;                      /* its number */
    int64_t        members_total, members_done; /* of a job in tiles, else 0 */
    char           group[JOB_ID_BYTES];         /* the group of a client's jobs that it belongs to, else "" */
    const char    *schedule, *schedule_name;    /* id and name of the schedule that submitted it; "" without */
    const char    *layout;                      /* how their results make one, kinds/kind.h; "" without */
    bool           has_input;                   /* the input is kept, a retry is possible */
};

#endif
