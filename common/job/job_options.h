/* SPDX-License-Identifier: Apache-2.0 */
/* job_options.h - the options that jobs of every kind accept, generated from job_options.def.
 *
 * An option is sent as an AMQP header, and the record stores it under the same name.
 * Values are always strings; numbers and times are plain digits. */
#ifndef MILLRACE_JOB_OPTIONS_H
#define MILLRACE_JOB_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"

enum job_option {
#define TEXT(name, most, help) JOB_OPTION_##name,
#define NUMBER(name, least, most, help) JOB_OPTION_##name,
#define TIME(name, help) JOB_OPTION_##name,
#define NEED(name, least, most, help) JOB_OPTION_##name,
#define WORD(name, words, help) JOB_OPTION_##name,
#define INTERNAL(name, most, help) JOB_OPTION_##name,
#define INTERNAL_OBJECT(name, most, help) JOB_OPTION_##name,
#define OBJECT(name, most, help) JOB_OPTION_##name,
#include "common/job/job_options.def"
#undef OBJECT
#undef INTERNAL_OBJECT
#undef INTERNAL
#undef WORD
#undef NEED
#undef TIME
#undef NUMBER
#undef TEXT
    JOB_OPTION_COUNT
};

struct job_option_row {
    const char *name;
    bool        is_number, is_time; /* a time is a number, too */
    bool        is_object;
    bool        is_internal; /* set by the gateway, not by a request */
    bool        is_need;     /* only for kinds that run programs */
    int64_t     least, most; /* for a text: its length in bytes */
    const char *words;       /* allowed values, separated by |; NULL: any text */
    const char *help;
};
extern const struct job_option_row job_options[JOB_OPTION_COUNT];

/* Returns the option with this name, including those that the gateway sets, or JOB_OPTION_COUNT. */
enum job_option job_option_find(const char *name);

/* ERR_PARAM unless value is valid for the option: a number within its bounds, one of its words, or non-empty UTF-8
 * without control characters. */
enum err job_option_check(enum job_option option, const char *value, struct fault *why) MUST_CHECK;

/* Checks a value from a request, which may be a size like 2G, a duration like 5m or an RFC 3339 time. Replaces *value
 * (owned) with the plain number. */
enum err job_option_read(enum job_option option, char **value, struct fault *why) MUST_CHECK;

/* Returns how many slots a job with these options (NULL: not given) occupies. slot_bytes: memory per slot; <= 0 if
 * unknown. */
int64_t job_options_slots(const char *cores, const char *memory, int64_t slot_bytes);

/* Appends a value as JSON: a string, a number or an object. */
void job_option_put(struct buf *out, enum job_option option, const char *value);

/* Appends all options but the sender as a JSON object of strings. Returns false, and appends nothing, if there are
 * none. */
bool job_options_pack(struct buf *out, char *const values[JOB_OPTION_COUNT]);

#endif
