/* SPDX-License-Identifier: Apache-2.0 */
/* batch.c - warns of what a script expects from a batch system: its variables, and the limits of #SBATCH lines. */
#include "cli/program/preflight/checks.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/amount.h"
#include "common/member.h"
#include "common/str.h"
#include "common/textfile.h"

#define SUBMIT_FOLDERS "SLURM_SUBMIT_DIR PBS_O_WORKDIR SGE_O_WORKDIR LS_SUBCWD"
#define OF_ARRAY_IN_PLACE "SLURM_ARRAY_* SLURM_JOB_ID SLURM_JOBID SLURM_SUBMIT_DIR SLURM_CPUS_PER_TASK"
#define DIRECTIVE "#SBATCH"
#define NUMBER_MAX 1000000 /* of tasks, cores or days, so that no product overflows */
#define DAY_SECONDS 86400

enum limit { TIME, MEMORY, MEMORY_PER_CPU, CPUS, TASKS, LIMITS };

static const char *const options[LIMITS] = {[TIME] = "--time -t",
                                            [MEMORY] = "--mem",
                                            [MEMORY_PER_CPU] = "--mem-per-cpu",
                                            [CPUS] = "--cpus-per-task -c",
                                            [TASKS] = "--ntasks --ntasks-per-node --tasks-per-node -n"};

static const char *const task_variables[] = {"SLURM_ARRAY_TASK_ID", "SGE_TASK_ID",  "PBS_ARRAYID",
                                             "PBS_ARRAY_INDEX",     "LSB_JOBINDEX", NULL};

/* ---- variables ---- */

bool is_batch_variable(const char *name) { return names_match("SLURM_* NSLOTS " SUBMIT_FOLDERS, name); }

/* A default serves a run outside Slurm, but not for the size of the array. find_task_variable has the task's number. */
static bool is_needed(const struct preflight *p, const char *name)
{
    return is_batch_variable(name) && strcmp(name, *task_variables) != 0 &&
           (!names_has(p->mentions->optional, name) || starts_with(name, "SLURM_ARRAY_TASK_"));
}

static bool is_set_by_array(const struct preflight *p, const char *name)
{
    return preflight_has_option(p, "array") && names_match(OF_ARRAY_IN_PLACE, name);
}

static bool is_set_in_place(const struct preflight *p, const char *name)
{
    return getenv(name) || is_set_by_array(p, name);
}

/* True if the command, without the lists of a sweep, contains the text. */
static bool command_has(const struct preflight *p, const char *text)
{
    for (const char *const *word = p->line->program; *word && !starts_with(*word, ":::"); word++)
        if (strstr(*word, text))
            return true;
    return false;
}

/* NAME=0 and NAME=${NAME:-0} give all runs the same number. */
static bool gets_task_number(const struct preflight *p, const struct mentions *named, const char *name)
{
    char *from_placeholder = xprintf("%s={", name);
    bool  gets = command_has(p, from_placeholder) || preflight_is_set(p, name) ||
                names_has(p->mentions->from_argument, name) || names_has(named->from_argument, name);

    free(from_placeholder);
    return gets;
}

/* Returns the variable in which the runs expect their number and do not get it, or NULL. Without the number they all do
 * the same, so its name counts in any language, and in any file that the command names. */
static const char *find_task_variable(const struct preflight *p)
{
    struct mentions  named = {0};
    struct preflight of_named = {.line = p->line, .mentions = &named};
    const char      *found = NULL;
    bool             has_number = false;

    NAMES_EACH (file, p->mentions->files)
        if (!names_has(p->mentions->scripts, file) && command_has(p, file))
            mentions_add_file(&named, file);
    for (const char *const *name = task_variables; *name; name++) {
        if (!found && (preflight_has_text(p, *name) || preflight_has_text(&of_named, *name)))
            found = *name;
        has_number |= gets_task_number(p, &named, *name);
    }
    mentions_fini(&named);
    return !found || has_number || (p->program->is_in_place && is_set_by_array(p, found)) ? NULL : found;
}

void check_batch_variables(const struct preflight *p)
{
    bool        has_index = preflight_has_option(p, "array") || preflight_has_option(p, "params");
    const char *task = has_index || !strcmp(p->line->verb->name, "sweep") ? find_task_variable(p) : NULL;
    struct buf  names = {0}, remedy = {0};
    bool        works_in_place = !task || is_set_by_array(p, task);

    if (task)
        names_append(&names, task);
    NAMES_EACH (name, p->mentions->read)
        if (is_needed(p, name) && !preflight_is_set(p, name) &&
            !(p->program->is_in_place && is_set_in_place(p, name))) {
            works_in_place &= is_set_in_place(p, name);
            names_append(&names, name);
            buf_printf(&remedy, "%s --set %s=%s", remedy.len ? "" : "add", name,
                       names_match(SUBMIT_FOLDERS, name) ? "." : "VALUE");
        }
    if (task)
        buf_printf(&remedy, "%sstart the command with `-- env %s=%s ...`", remedy.len ? " and " : "", task,
                   has_index ? "{index}" : "{1}");
    if (names.len)
        complain("the program reads %s, which a batch system sets and a job lacks; %s%s", names.data,
                 works_in_place ? p->or_in_place : "", remedy.data);
    buf_free(&names);
    buf_free(&remedy);
}

/* ---- limits ---- */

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

void check_batch_limits(const struct preflight *p)
{
    NAMES_EACH (script, p->mentions->scripts)
        if (warn_of_limits(p, script))
            return;
}
