/* SPDX-License-Identifier: Apache-2.0 */
/* joblog.c - see the header. */
#include "cli/map/core/joblog.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/text.h"

FILE *joblog_open(const char *path, bool goes_on)
{
    FILE *log = fopen(path, goes_on ? "ae" : "we");

    if (log && (!goes_on || !ftello(log)))
        fputs("Seq\tHost\tStarttime\tJobRuntime\tSend\tReceive\tExitval\tSignal\tCommand\n", log);
    return log;
}

/* One field of one line. guard goes in front of what a spreadsheet would run as a formula, or strip of its first
 * character, and of a quote, from which a reader of tables would go on over the following lines. */
static void put_field(FILE *log, const char *text, const char *guard)
{
    char       *tame = xstrdup(text);
    const char *first = tame + strspn(tame, " ");

    text_tame(tame, strlen(tame));
    fprintf(log, "%s%s", *first && strchr("=+-@\"'", *first) ? guard : "", tame);
    free(tame);
}

void joblog_put(FILE *log, const struct plan *p, size_t index, const struct ending *end)
{
    fprintf(log, "%zu\t", index + 1);
    if (*end->worker)
        put_field(log, end->worker, "_");
    else
        fputc('-', log);
    fprintf(log, "\t%.3f\t%.3f\t%" PRIu64 "\t%" PRIu64 "\t%d\t0\t", (double)end->started_ms / 1e3,
            (double)end->run_us / 1e6, plan_at(p, index)->size, end->bytes, !end->is_done);
    put_field(log, plan_name(p, index), "./"); /* still the same file */
    fputc('\n', log);
}
