/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - signs the runs of a sweep in place, and gives those of --array the variables of a Slurm array. */
#include <stdlib.h>
#include <sys/param.h>

#include "cli/sweep/sweep.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/sys/environment.h"

/* Slurm's own ids are below 2^26, so a script's scancel or srun reaches no real job. */
#define ID_FIRST 100000000
#define ID_COUNT 900000000

static void put_number(struct sweep *s, const char *name, int64_t value)
{
    environment_put(&s->in_place.voucher.variables, xprintf("SLURM_ARRAY_%s=%lld", name, (long long)value));
}

/* As with sbatch, the step is the one that was written: 2,4,6 has 1. */
static void put_array(struct sweep *s)
{
    int64_t least = INT64_MAX, most = 0, step = 1;

    for (const struct range *r = s->ranges.list; r < s->ranges.list + s->ranges.count; r++) {
        least = MIN(least, r->from);
        most = MAX(most, r->to - (r->to - r->from) % r->step);
        step = step > 1 ? step : r->step;
    }
    s->array_id = ID_FIRST + mono_us() % ID_COUNT;
    put_number(s, "JOB_ID", s->array_id);
    put_number(s, "TASK_COUNT", ranges_size(&s->ranges));
    put_number(s, "TASK_MIN", least);
    put_number(s, "TASK_MAX", most);
    put_number(s, "TASK_STEP", step);
    environment_put(&s->in_place.voucher.variables, xprintf("SLURM_SUBMIT_DIR=%s", s->in_place.voucher.folder));
}

enum outcome sweep_vouch(struct sweep *s)
{
    if (s->ranges.count)
        put_array(s);
    json_object_set_new(s->params, "env", json_string(IN_PLACE_ENVIRONMENT));
    return in_place_write(&s->in_place);
}

void sweep_put_seal(struct sweep *s, int64_t number, const struct command_line *line)
{
    char numbers[48] = "", *pair;

    if (s->array_id)
        snprintf(numbers, sizeof numbers, ".%lld.%lld", strtoll(s->grid.number, NULL, 10),
                 (long long)s->array_id + number);
    pair = in_place_sign(&s->in_place, (const char *const *)(line->sent ? line->sent : line->words),
                         line->sent ? line->separator : "", numbers);
    buf_printf(&s->job, ",\"set\":[\"%s\"]", pair);
    free(pair);
}
