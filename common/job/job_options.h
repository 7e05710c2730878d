/* SPDX-License-Identifier: Apache-2.0 */
/* job_options.h - options that every job takes, whatever its kind: the rows of job_options.def.
 *
 * An option travels as a header of the message, not in its params: a worker of an older release refuses a parameter
 * that it does not know, and ignores a header. The record has it under the same name. From the request to the record it
 * is text; that of a number or a time has digits alone.
 */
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
#define OURS(name, most, help) JOB_OPTION_##name,
#include "common/job/job_options.def"
#undef OURS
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
    bool        is_ours;            /* the gateway sets it: no parameter of a request */
    bool        is_need;            /* for kinds that run programs */
    int64_t     least, most;        /* of a text: bytes */
    const char *words;              /* that it takes, with | between; NULL: any text */
    const char *help;
};
extern const struct job_option_row job_options[JOB_OPTION_COUNT];

/* The option of this name, or JOB_OPTION_COUNT. Also finds ours. */
enum job_option job_option_find(const char *name);

/* Whether value is one that the option takes: a number within its bounds, one of its words, or well-formed UTF-8 of one
 * byte at least, without control characters. ERR_PARAM. */
enum err job_option_check(enum job_option option, const char *value, struct fault *why) MUST_CHECK;

/* The same for a value of a request, which may write a size as 2G, a duration as 5m, and a time as RFC 3339 has it:
 * *value, owned, becomes the plain number. */
enum err job_option_read(enum job_option option, char **value, struct fault *why) MUST_CHECK;

/* Slots of a worker that a job with these options takes (NULL: not given). slot_bytes: memory that one of its slots
 * gives; not above 0: not known. */
int64_t job_options_slots(const char *cores, const char *memory, int64_t slot_bytes);

/* Appends a value as JSON: a string or a number. */
void job_option_put(struct buf *out, enum job_option option, const char *value);

/* Appends what the client has asked for (not NULL, not ours) as a JSON object of strings; nothing where there is
 * nothing. Returns whether there was something. */
bool job_options_pack(struct buf *out, char *const values[JOB_OPTION_COUNT]);

#endif
