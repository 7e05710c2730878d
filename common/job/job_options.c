/* SPDX-License-Identifier: Apache-2.0 */
/* job_options.c - validates and formats job options. */
#include "common/job/job_options.h"

#include <stdlib.h>
#include <string.h>

#include "common/amount.h"
#include "common/clock.h"
#include "common/job/job.h"
#include "common/job/object.h"
#include "common/job/pool.h"
#include "common/text.h"
#include "common/verbatim.h"

#define TOKEN_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
#define DIGITS_MAX 18
#define LEVELS_MAX 32 /* of an object; answers repeat it, and many readers of JSON fail on deep ones */
#define SHOWN_MAX 40  /* bytes of a refused value quoted in the error */

const struct job_option_row job_options[JOB_OPTION_COUNT] = {
#define TEXT(row, at_most, text) {.name = #row, .least = 1, .most = at_most, .help = text},
#define NUMBER(row, at_least, at_most, text)                                                                           \
    {.name = #row, .is_number = true, .least = at_least, .most = at_most, .help = text},
#define TIME(row, text) {.name = #row, .is_number = true, .is_time = true, .most = WALL_MAX_MS, .help = text},
#define NEED(row, at_least, at_most, text)                                                                             \
    {.name = #row, .is_number = true, .is_need = true, .least = at_least, .most = at_most, .help = text},
#define WORD(row, list, text) {.name = #row, .words = (list), .help = text},
#define INTERNAL(row, at_most, text) {.name = #row, .is_internal = true, .least = 1, .most = at_most, .help = text},
#define INTERNAL_OBJECT(row, at_most, text)                                                                            \
    {.name = #row, .is_internal = true, .is_object = true, .least = 1, .most = at_most, .help = text},
#define OBJECT(row, at_most, text) {.name = #row, .is_object = true, .least = 1, .most = at_most, .help = text},
#include "common/job/job_options.def"
#undef OBJECT
#undef INTERNAL_OBJECT
#undef INTERNAL
#undef WORD
#undef NEED
#undef TIME
#undef NUMBER
#undef TEXT
};

/* Numeric options that are not listed here are counts. */
static const enum unit units[JOB_OPTION_COUNT] = {
    [JOB_OPTION_delay] = UNIT_SECONDS, [JOB_OPTION_memory] = UNIT_BYTES, [JOB_OPTION_memory_max] = UNIT_BYTES};

enum job_option job_option_find(const char *name)
{
    int i = 0;

    while (i < JOB_OPTION_COUNT && strcmp(job_options[i].name, name) != 0)
        i++;
    return (enum job_option)i;
}

static enum err refuse_number(enum job_option option, const char *value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    const struct amount_text     wanted = amount_expected(units[option], row->least, row->most);

    return fault_set(why, ERR_PARAM, "%s must be %s, not '%.*s'", row->name, row->is_time ? WALL_WANTED : wanted.text,
                     SHOWN_MAX, value);
}

static enum err check_number(enum job_option option, const char *value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    size_t                       len = strspn(value, "0123456789");
    int64_t                      number = len && !value[len] && len <= DIGITS_MAX ? strtoll(value, NULL, 10) : -1;

    return number >= row->least && number <= row->most ? ERR_OK : refuse_number(option, value, why);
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

static bool is_object(const char *text, size_t len)
{
    json_t *value = verbatim_load(text, len, NULL);
    bool    is = json_is_object(value);

    json_decref(value);
    return is;
}

enum err job_option_check(enum job_option option, const char *value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    size_t                       len = strlen(value);

    if (row->is_number)
        return check_number(option, value, why);
    if (row->words)
        return check_word(row, value, why);
    if (!len)
        return fault_set(why, ERR_PARAM, "%s is empty; give it a value or leave it out. %s", row->name, row->help);
    if (len > (size_t)row->most && (option == JOB_OPTION_after || option == JOB_OPTION_result_of))
        return fault_set(why, ERR_PARAM,
                         "after and result_of take up to %d ids together; for more, put the jobs into a group and name "
                         "the group",
                         (int)(row->most + 1) / JOB_ID_BYTES);
    if (option == JOB_OPTION_process && value[strspn(value, TOKEN_CHARACTERS)])
        return fault_set(why, ERR_PARAM, "process may contain only letters, digits, _ and -");
    if (option == JOB_OPTION_pool && !pool_name_is_valid(value))
        return fault_set(why, ERR_PARAM, "there is no pool '%.*s'; a name is " POOL_NAME_WANTED, SHOWN_MAX, value);
    if (option == JOB_OPTION_replaces && !job_id_is_valid(value))
        return fault_set(why, ERR_PARAM, "replaces takes the id of a job, not '%.*s'", SHOWN_MAX, value);
    if ((option == JOB_OPTION_input_object || option == JOB_OPTION_output_object) &&
        object_read_address(value, &(struct object_address){0}, why))
        return ERR_PARAM;
    if (row->is_object && len <= (size_t)row->most && !is_object(value, len))
        return fault_set(why, ERR_PARAM, "%s must be a JSON object, not '%.*s'", row->name, SHOWN_MAX, value);
    return text_check(row->name, value, (size_t)row->most, "", why);
}

/* Only for new jobs: a stored message keeps what an earlier release has accepted. json is valid. */
static enum err check_levels(const char *name, const char *json, struct fault *why)
{
    bool is_quoted = false;
    int  level = 0;

    for (const char *at = json; *at && level <= LEVELS_MAX; at++) {
        if (*at == '\\')
            at++;
        else if (*at == '"')
            is_quoted = !is_quoted;
        else if (!is_quoted)
            level += (*at == '[' || *at == '{') - (*at == ']' || *at == '}');
    }
    if (level > LEVELS_MAX)
        return fault_set(why, ERR_PARAM, "%s is nested more than %d deep; flatten it, or send it as the job's input",
                         name, LEVELS_MAX);
    return ERR_OK;
}

enum err job_option_read(enum job_option option, char **value, struct fault *why)
{
    const struct job_option_row *row = &job_options[option];
    struct buf                   plain = {0};
    int64_t                      number;

    if (option == JOB_OPTION_replaces)
        job_id_lower(*value);
    if (!row->is_number) {
        enum err e = job_option_check(option, *value, why);

        return e || !row->is_object ? e : check_levels(row->name, *value, why);
    }
    if (row->is_time)
        number = wall_parse(*value);
    else if (!amount_read(*value, units[option], &number))
        number = -1;
    if (number < row->least || number > row->most)
        return refuse_number(option, *value, why);
    buf_int(&plain, number);
    free(*value);
    *value = buf_detach(&plain);
    return ERR_OK;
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
    } else if (job_options[option].is_number || job_options[option].is_object) {
        buf_text(out, value);
    } else {
        buf_json(out, value);
    }
}

bool job_options_pack(struct buf *out, char *const values[JOB_OPTION_COUNT])
{
    const char *before = "{";

    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        if (!values[i] || i == JOB_OPTION_sender)
            continue;
        buf_printf(out, "%s\"%s\":", before, job_options[i].name);
        buf_json(out, values[i]);
        before = ",";
    }
    buf_text(out, *before == ',' ? "}" : "");
    return *before == ',';
}
