/* SPDX-License-Identifier: Apache-2.0 */
/* sbatch.c - turns the limits of #SBATCH lines into the parameters that would set them. */
#include "cli/program/sbatch.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/amount.h"
#include "common/member.h"
#include "common/str.h"
#include "common/textfile.h"

#define DIRECTIVE "#SBATCH"
#define NUMBER_MAX 1000000 /* of tasks, cores or days, so that no product overflows */
#define DAY_SECONDS 86400

enum limit { TIME, MEMORY, MEMORY_PER_CPU, CPUS, TASKS, LIMITS };

static const char *const options[LIMITS] = {[TIME] = "--time -t",
                                            [MEMORY] = "--mem",
                                            [MEMORY_PER_CPU] = "--mem-per-cpu",
                                            [CPUS] = "--cpus-per-task -c",
                                            [TASKS] = "--ntasks --ntasks-per-node --tasks-per-node -n"};

/* Takes --time=5, --time 5, -t5 and -t 5. The values point into the line. */
static void read_directive(char *line, const char *values[LIMITS])
{
    line[strcspn(line, "#")] = '\0';
    for (char *at = line; (at = strpbrk(at, "=\"'"));)
        *at = ' ';
    for (const char *word; (word = text_next_word(&line));) {
        const char letter[] = {word[0], word[1], '\0'};

        for (int i = 0; i < LIMITS; i++)
            if (names_match(options[i], word))
                values[i] = text_next_word(&line);
            else if (names_match(options[i], letter))
                values[i] = word + 2;
    }
}

/* Slurm's forms are M, M:S, H:M:S, D-H, D-H:M and D-H:M:S. Returns 0 for any other, such as UNLIMITED. */
static int64_t seconds_of(const char *text)
{
    static const int units[] = {DAY_SECONDS, 3600, 60, 1};
    size_t           unit = strchr(text, '-') ? 0 : strchr(text, ':') != strrchr(text, ':') ? 1 : 2;
    int64_t          seconds = 0;

    for (char *end; unit < sizeof units / sizeof *units && isdigit((unsigned char)*text); text = end + 1) {
        int64_t number = strtoll(text, &end, 10);

        if (number > NUMBER_MAX || !strchr("-:", *end))
            break;
        seconds += number * units[unit++];
        if (!*end)
            return seconds;
    }
    return 0;
}

static int64_t count_or_one(const char *text)
{
    int64_t count;

    return text && amount_read(text, UNIT_COUNT, &count) && count && count <= NUMBER_MAX ? count : 1;
}

/* Returns 0 if the size is unknown, as for --mem=0: all that the node has. */
static int64_t bytes_of(const char *text, int64_t times)
{
    int64_t mib;

    return amount_read(text, UNIT_MIB, &mib) && mib <= (INT64_MAX >> 20) / times ? (mib * times) << 20 : 0;
}

static void put_params(const struct preflight *p, const char *const values[LIMITS], struct buf *out)
{
    int64_t cores = count_or_one(values[CPUS]) * count_or_one(values[TASKS]);

    if (cores > 1 && !preflight_has_param(p, "cores="))
        buf_printf(out, " --param cores=%lld", (long long)cores);
    if ((values[MEMORY] || values[MEMORY_PER_CPU]) && !preflight_has_param(p, "memory")) { /* also memory_max */
        int64_t bytes = values[MEMORY] ? bytes_of(values[MEMORY], 1) : bytes_of(values[MEMORY_PER_CPU], cores);

        buf_printf(out, " --param memory=%s", bytes ? amount_format(bytes, UNIT_BYTES).text : "SIZE");
    }
    if (values[TIME] && !preflight_has_param(p, "timeout=")) {
        int64_t seconds = seconds_of(values[TIME]);

        buf_printf(out, " --param timeout=%s", seconds ? amount_format(seconds, UNIT_SECONDS).text : "TIME");
        if (seconds > DAY_SECONDS)
            buf_printf(out, " (more than a day needs MILLRACE_TIMEOUT_MAX_SECONDS in the fleet)");
    }
}

/* As in sbatch, the first command ends the directives. */
static bool warn_of_limits(const struct preflight *p, const char *script)
{
    char       *text = xstrdup(text_of(p->mentions->scripts, script)), *rest = text;
    const char *values[LIMITS] = {0};
    struct buf  params = {0};
    bool        has_any;
    int         number = 0;

    for (char *line; (line = text_next_line(&rest, &number)) && *line == '#';)
        if (starts_with(line, DIRECTIVE))
            read_directive(line + strlen(DIRECTIVE), values);
    put_params(p, values, &params);
    has_any = params.len;
    if (has_any)
        complain("the " DIRECTIVE " limits of %s are not applied; add%s", script, params.data);
    buf_free(&params);
    free(text);
    return has_any;
}

void sbatch_warn_of_limits(const struct preflight *p)
{
    NAMES_EACH (script, p->mentions->scripts)
        if (warn_of_limits(p, script))
            return;
}
