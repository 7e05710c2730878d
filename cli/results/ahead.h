/* SPDX-License-Identifier: Apache-2.0 */
/* ahead.h - downloads the next few results into memory, so that their round trips overlap.
 *
 * Each download has one attempt and reports nothing. If it fails, the caller downloads that result in its turn, with
 * the usual retries and messages. */
#ifndef MILLRACE_CLI_AHEAD_H
#define MILLRACE_CLI_AHEAD_H

#include "cli/client/http.h"
#include "common/job/job.h"

#define AHEAD_COUNT 8
#define AHEAD_BYTES (4 << 20) /* of one result; a larger one takes longer than its round trip anyway */

struct ahead_download {
    int64_t         number; /* of the result; 0: unused */
    char            id[JOB_ID_BYTES];
    struct transfer transfer;
    struct sink     sink;
    struct buf      bytes;
};

/* Set http and zero the rest. Must not move afterwards. */
struct ahead {
    struct http          *http; /* borrowed */
    struct ahead_download downloads[AHEAD_COUNT];
};

bool ahead_has_room(struct ahead *a);

/* Starts the download of a job's result; http_run advances it. Needs room. number: above 0. */
void ahead_start(struct ahead *a, int64_t number, const char *id);

bool ahead_is_running(struct ahead *a, int64_t number);

/* Returns the whole result (borrowed until ahead_drop), or NULL if it is not here or is of another job. */
const struct buf *ahead_result(struct ahead *a, int64_t number, const char *id);

/* Ends and frees the download of this number, if there is one. */
void ahead_drop(struct ahead *a, int64_t number);
void ahead_fini(struct ahead *a);

#endif
