/* SPDX-License-Identifier: Apache-2.0 */
/* batch.c - finds the variables that a script expects from a batch system. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>

#include "common/str.h"

#define SUBMIT_FOLDERS "SLURM_SUBMIT_DIR PBS_O_WORKDIR SGE_O_WORKDIR LS_SUBCWD"
#define OF_ARRAY_IN_PLACE "SLURM_ARRAY_* SLURM_JOB_ID SLURM_JOBID SLURM_SUBMIT_DIR SLURM_CPUS_PER_TASK"

static const char *const task_variables[] = {"SLURM_ARRAY_TASK_ID", "SGE_TASK_ID",  "PBS_ARRAYID",
                                             "PBS_ARRAY_INDEX",     "LSB_JOBINDEX", NULL};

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
    for (const char *const *word = p->words; *word && !starts_with(*word, ":::"); word++)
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
    struct preflight of_named = {.words = p->words, .mentions = &named};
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
    const char *number = has_index ? "{index}" : "{1}";

    if (task) {
        lacks_add(p->lacks, is_set_by_array(p, task) ? MENDED_BY_EITHER : MENDED_BY_OPTIONS,
                  "the program reads %s, which a batch system sets; start the command with `-- env %s=%s ...`", task,
                  task, number);
        buf_printf(&p->lacks->prefix, " env %s=%s", task, number);
    }
    NAMES_EACH (name, p->mentions->read) {
        bool  is_folder = names_match(SUBMIT_FOLDERS, name);
        char *pair;

        if (!is_needed(p, name) || preflight_is_set(p, name) || (p->program->is_in_place && is_set_in_place(p, name)))
            continue;
        pair = xprintf("%s=%s", name, is_folder ? "." : "VALUE");
        lacks_add(p->lacks, (is_folder ? MENDED_BY_OPTIONS : 0) | (is_set_in_place(p, name) ? MENDED_IN_PLACE : 0),
                  "the program reads %s, which a batch system sets; add --set %s", name, pair);
        lacks_add_option(p->lacks, "set", pair);
        free(pair);
    }
}
