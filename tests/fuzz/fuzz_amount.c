/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_amount.c - parses any text as a time, a duration, a size or a range. Each value must survive being formatted and
 * parsed again. */
#include <math.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/amount.h"
#include "common/buf.h"
#include "common/clock.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_time(const char *text)
{
    int64_t wall = wall_parse(text);
    char    printed[WALL_TEXT_BYTES];

    if (wall == -1)
        return;
    wall_format(wall, printed);
    if (wall_parse(printed) != wall)
        abort();
}

static void check_amount(const char *text, enum unit unit)
{
    int64_t            value, again;
    struct amount_text printed;

    if (!amount_read(text, unit, &value))
        return;
    printed = amount_format(value, unit);
    if (value < 0 || !amount_read(printed.text, unit, &again) || again != value)
        abort();
}

/* Text that parses as whole seconds must give the same duration when fractions are allowed. */
static void check_seconds(const char *text)
{
    int64_t whole;
    double  seconds = -1;
    bool    is_duration = amount_read_seconds(text, &seconds);

    if (is_duration && !(isfinite(seconds) && seconds >= 0))
        abort();
    if (amount_read(text, UNIT_SECONDS, &whole) && (!is_duration || fabs(seconds - (double)whole) > seconds * 1e-15))
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char   *text = xcalloc(1, size + 1);
    int64_t from, to;

    if (size)
        memcpy(text, data, size);
    check_time(text);
    for (int unit = UNIT_COUNT; unit <= UNIT_HOURS; unit++)
        check_amount(text, (enum unit)unit);
    check_seconds(text);
    if (amount_read_range(text, &from, &to) && (from < 0 || from > to || to > ARRAY_MAX))
        abort();
    free(text);
    return 0;
}
