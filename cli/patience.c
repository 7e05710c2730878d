/* SPDX-License-Identifier: Apache-2.0 */
/* patience.c - chooses the patience, and prints the notices of an outage. */
#include "cli/patience.h"

#include <stdarg.h>
#include <stdio.h>

#include "cli/messages.h"
#include "cli/progress.h"
#include "common/clock.h"

#define REQUEST_MS 10000
#define WAITING_MS 300000
#define UNREPORTED_MS 500  /* a shorter failure is reported only on a terminal */
#define RECOVERED_MS 10000 /* after this time without a failure, the next one is a new outage */

static int64_t limit_ms(const struct patience *p)
{
    if (p->fixed_ms >= 0)
        return p->fixed_ms;
    return *p->awaited && p->expects_fleet && !p->has_run_out ? WAITING_MS : REQUEST_MS;
}

static void erase_bar(const struct patience *p)
{
    if (p->progress)
        progress_wipe(p->progress);
}

static const char *awaited(const struct patience *p) { return *p->awaited ? p->awaited : "the fleet"; }

/* Records a failure. Returns whether to report it: only the first of an outage is. */
static bool note_failure(struct patience *p, int64_t pause_ms)
{
    int64_t now = mono_ms();
    bool    is_first = now >= p->same_outage_ms;

    if (p->same_outage_ms < now + pause_ms + RECOVERED_MS)
        p->same_outage_ms = now + pause_ms + RECOVERED_MS;
    return is_first && patience_reports_outages(p);
}

void patience_await(struct patience *p, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    vsnprintf(p->awaited, sizeof p->awaited, fmt, args);
    va_end(args);
}

bool patience_allows_retry(struct patience *p, int64_t failing_ms, int64_t pause_ms, const char *reason)
{
    if (failing_ms + pause_ms > limit_ms(p)) {
        p->has_run_out = true;
        return false;
    }
    if ((p->is_terminal || failing_ms + pause_ms >= UNREPORTED_MS) && note_failure(p, pause_ms)) {
        patience_report_retry(p, reason);
        complain("waiting for %s, through an outage of up to %lld s", awaited(p), (long long)limit_ms(p) / 1000);
    }
    return true;
}

bool patience_reports_outages(const struct patience *p) { return p->is_terminal || *p->awaited; }

void patience_report_silence(struct patience *p, const char *reason)
{
    if (note_failure(p, 0)) {
        erase_bar(p);
        complain("waiting for %s: %s", awaited(p), reason);
    }
}

void patience_report_retry(const struct patience *p, const char *reason)
{
    erase_bar(p);
    complain("%s; trying again", reason);
}
