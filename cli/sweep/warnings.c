/* SPDX-License-Identifier: Apache-2.0 */
/* warnings.c - warns of input that a sweep does not read, and of what its runs lack. */
#include <stdlib.h>
#include <unistd.h>

#include "cli/program/habits.h"
#include "cli/sweep/sweep.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define RUNS_SEARCHED 10000 /* for what a job lacks; each word costs a stat */

/* GNU parallel ignores its input beside a list too, so people call it in loops with `read`. */
void sweep_warn_of_unread_input(const struct sweep *s)
{
    char *of_parent = xprintf("/proc/%d/fd/0", (int)getppid());

    if (!s->reads_stdin && !program_reads_stdin(&s->program) &&
        (line_has(&s->cli->line, ARRAY) || !paths_are_same_file(of_parent, "/dev/stdin")))
        habits_unread_input("to make its lines a list, add `:::: -` at the end");
    free(of_parent);
}

void sweep_inspect_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    if (number <= RUNS_SEARCHED)
        mentions_add(&s->mentions, (const char *const *)line->words);
}
