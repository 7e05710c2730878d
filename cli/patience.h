/* SPDX-License-Identifier: Apache-2.0 */
/* patience.h - how long a failing request is retried, and when an outage is reported.
 *
 *   --patience is given                                        that time
 *   the command waits for jobs, and a gateway has answered     300 s
 *   otherwise                                                  10 s
 *
 * So a wrong address fails soon. An outage is reported once: by every command on a terminal, and elsewhere by those
 * that wait for jobs. clients/python/millrace/_http/patience.py has the same times.
 */
#ifndef MILLRACE_CLI_PATIENCE_H
#define MILLRACE_CLI_PATIENCE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct progress;

struct patience {
    int64_t          fixed_ms;       /* replaces both defaults; negative: none. 0: no gateway is asked twice */
    bool             is_terminal;    /* stderr is one */
    bool             expects_fleet;  /* a gateway has answered, or the command also waits for a fleet to start */
    bool             has_run_out;    /* since the last success; further operands do not get 300 s each */
    char             awaited[128];   /* "": the command does not wait for jobs */
    struct progress *progress;       /* borrowed; its bar is erased before a notice. May be NULL */
    int64_t          same_outage_ms; /* mono: a failure before this time belongs to the reported outage */
};

/* The command waits for jobs from now on. The text completes "waiting for". */
void patience_await(struct patience *p, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Whether a request that has been failing for failing_ms is retried after pause_ms. If so, may print the reason. */
bool patience_allows_retry(struct patience *p, int64_t failing_ms, int64_t pause_ms, const char *reason);

bool patience_reports_outages(const struct patience *p);

/* Prints why requests get no answer, unless this outage has been reported. */
void patience_report_silence(struct patience *p, const char *reason);

/* Prints why a request is sent again. */
void patience_report_retry(const struct patience *p, const char *reason);

#endif
