/* SPDX-License-Identifier: Apache-2.0 */
/* job_options.c - see the header. */
#include "common/job_options.h"

#include <stdlib.h>
#include <string.h>

#include "common/amount.h"
#include "common/clock.h"
#include "common/text.h"

#define DIGITS_MAX 18
#define SHOWN_MAX 40 /* bytes of a refused value that the detail repeats */

const struct job_option_row job_options[JOB_OPTION_COUNT] = {
#define TEXT(row, at_most, text) {.name = #row, .least = 1, .most = at_most, .help = text},
#define NUMBER(row, at_least, at_most, text)                                                                           \
    {.name = #row, .is_number = true, .least = at_least, .most = at_most, .help = text},
#define TIME(row, text) {.name = #row, .is_number = true, .is_time = true, .most = WALL_MAX_MS, .help = text},
#define NEED(row, at_least, at_most, text)                                                                             \
    {.name = #row, .is_number = true, .is_need = true, .least = at_least, .most = at_most, .help = text},
#define WORD(row, list, text) {.name = #row, .words = (list), .help = text},
#define OURS(row, at_most, text) {.name = #row, .is_ours = true, .least = 1, .most = at_most, .help = text},
#include "common/job_options.def"
#undef OURS
#undef WORD
#undef NEED
#undef TIME
#undef NUMBER
#undef TEXT
};

enum job_option job_option_find(const char *name)
{
    int i = 0;

    while (i < JOB_OPTION_COUNT && strcmp(job_options[i].name, name) != 0)
        i++;
    return (enum job_option)i;
}

static bool is_plain_text(const char *text)
{
    for (size_t len; *text; text += len) {
        len = text_character(text, TEXT_ENDED);
        if (!len || text_is_control(*text))
            return false;
    }
    return true;
}

static enum err check_number(const struct job_option_row *row, const char *value, struct fault *why)
{
    size_t  len = strspn(value, "0123456789");
    int64_t number = len && !value[len] && len <= DIGITS_MAX ? strtoll(value, NULL, 10) : -1;

    if (number >= row->least && number <= row->most)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s must be a whole number from %lld to %lld, not '%.*s'", row->name,
                     (long long)row->least, (long long)row->most, SHOWN_MAX, value);
}

static enum err check_word(const struct job_option_row *row, const char *value, struct fault *why)
{
    size_t len;

    for (const char *at = row->words; *at; at += len + (at[len] == '|')) {
        len = strcspn(at, "|");
        if (len == strlen(value) && memcmp(at, value, len) == 0)
            return ERR_OK;
    }
    return fault_set(why, ERR_PARAM, "%s must be one of %s, not '%.*s'", row->name, row->words, SHOWN_MAX, value);
}

enum err job_option_check(enum job_option option, const char *value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    size_t                       len = strlen(value);

    if (row->is_number)
        return check_number(row, value, why);
    if (row->words)
        return check_word(row, value, why);
    if (len >= (size_t)row->least && len <= (size_t)row->most && is_plain_text(value))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s must be text of %lld to %lld bytes without control characters, not '%.*s'",
                     row->name, (long long)row->least, (long long)row->most, SHOWN_MAX, value);
}

enum err job_option_read(enum job_option option, char **value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    struct buf                   plain = {0};
    int64_t                      number = row->is_time ? wall_parse(*value) : 0;

    if (number < 0)
        return fault_set(why, ERR_PARAM, "%s must be a time such as 2026-12-31T23:59:59Z, not '%.*s'", row->name,
                         SHOWN_MAX, *value);
    if (row->is_time || (row->is_need && amount_read(*value, true, &number))) {
        buf_printf(&plain, "%lld", (long long)number);
        free(*value);
        *value = buf_detach(&plain);
    }
    return job_option_check(option, *value, why);
}

int64_t job_options_slots(const char *cores, const char *memory, int64_t slot_bytes)
{
    int64_t by_cores = cores ? strtoll(cores, NULL, 10) : 1;
    int64_t by_memory = memory && slot_bytes > 0 ? (strtoll(memory, NULL, 10) + slot_bytes - 1) / slot_bytes : 1;

    return by_cores > by_memory ? by_cores : by_memory;
}

void job_option_put(struct buf *out, enum job_option option, const char *value)
{
    char time[WALL_TEXT_BYTES];

    if (job_options[option].is_time) {
        wall_format(strtoll(value, NULL, 10), time);
        buf_json(out, time);
    } else if (job_options[option].is_number) {
        buf_text(out, value);
    } else {
        buf_json(out, value);
    }
}

bool job_options_pack(struct buf *out, char *const values[JOB_OPTION_COUNT])
{
    const char *before = "{";

    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        if (!values[i] || job_options[i].is_ours)
            continue;
        buf_printf(out, "%s\"%s\":", before, job_options[i].name);
        buf_json(out, values[i]);
        before = ",";
    }
    buf_text(out, *before == ',' ? "}" : "");
    return *before == ',';
}
