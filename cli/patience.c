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

static void report_once(struct patience *p, int64_t pause_ms, const char *reason, const char *suffix)
{
    int64_t now = mono_ms();

    if (now >= p->same_outage_ms && patience_reports_outages(p)) {
        erase_bar(p);
        complain("waiting for %s: %s%s", *p->awaited ? p->awaited : "the fleet", reason, suffix);
    }
    if (p->same_outage_ms < now + pause_ms + RECOVERED_MS)
        p->same_outage_ms = now + pause_ms + RECOVERED_MS;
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
    char suffix[64];

    if (failing_ms + pause_ms > limit_ms(p)) {
        p->has_run_out = true;
        return false;
    }
    snprintf(suffix, sizeof suffix, "; trying again for up to %lld s", (long long)limit_ms(p) / 1000);
    if (p->is_terminal || failing_ms + pause_ms >= UNREPORTED_MS)
        report_once(p, pause_ms, reason, suffix);
    return true;
}

bool patience_reports_outages(const struct patience *p) { return p->is_terminal || *p->awaited; }

void patience_report_silence(struct patience *p, const char *reason) { report_once(p, 0, reason, ""); }

void patience_report_limit(const struct patience *p, const char *reason)
{
    erase_bar(p);
    complain("%s; trying again", reason);
}
