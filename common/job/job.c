/* SPDX-License-Identifier: Apache-2.0 */
/* job.c - state names and ids. */
#include "common/job/job.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "common/clock.h"
#include "common/hex.h"

static const char *const state_names[JOB_STATE_COUNT] = {
    [JOB_UNCONFIRMED] = "unconfirmed", [JOB_PENDING] = "pending",     [JOB_IN_PROGRESS] = "in-progress",
    [JOB_RETRYING] = "retrying",       [JOB_COMPLETED] = "completed", [JOB_FAILED] = "failed",
    [JOB_CANCELLED] = "cancelled",
};

const char *job_state_name(enum job_state state) { return state_names[state]; }

enum job_state job_state_from_name(const char *name)
{
    int i = 0;

    while (i < JOB_STATE_COUNT && strcmp(state_names[i], name) != 0)
        i++;
    return (enum job_state)i;
}

bool job_state_is_terminal(enum job_state state)
{
    return state == JOB_COMPLETED || state == JOB_FAILED || state == JOB_CANCELLED;
}

/* Random bytes from a pool that the kernel fills a page at a time: two draws
 * per job are too many for a system call each. */
static void random_bytes(unsigned char *out, size_t len)
{
    static _Thread_local unsigned char pool[1024];
    static _Thread_local size_t        used = sizeof pool;

    if (sizeof pool - used < len) {
        if (getrandom(pool, sizeof pool, 0) != sizeof pool)
            abort(); /* cannot happen for so few bytes once the system is up */
        used = 0;
    }
    memcpy(out, pool + used, len);
    memset(pool + used, 0, len); /* never given twice */
    used += len;
}

void job_id_new(char out[JOB_ID_BYTES])
{
    static _Thread_local int64_t last_us;
    unsigned char                b[16];
    int64_t                      now_us = wall_ms() * 1000 + mono_us() % 1000;
    int64_t                      ms, fraction;

    /* RFC 9562 method 3: the 12 bits behind the time hold a fraction of the
     * millisecond; a repeated moment is pushed on, so that ids ascend. */
    if (now_us <= last_us)
        now_us = last_us + 1;
    last_us = now_us;
    ms = now_us / 1000;
    fraction = now_us % 1000 * 4;
    random_bytes(b, sizeof b);
    for (int i = 0; i < 6; i++)
        b[i] = (unsigned char)(ms >> (40 - 8 * i));
    b[6] = (unsigned char)(0x70 | (fraction >> 8));
    b[7] = (unsigned char)fraction;
    b[8] = (unsigned char)(0x80 | (b[8] & 0x3f));
    hex_write(out, b, 4);
    hex_write(out + 9, b + 4, 2);
    hex_write(out + 14, b + 6, 2);
    hex_write(out + 19, b + 8, 2);
    hex_write(out + 24, b + 10, 6);
    out[8] = out[13] = out[18] = out[23] = '-';
}

bool job_id_is_valid(const char *text)
{
    for (int i = 0; i < 36; i++) {
        char c = text[i];
        bool is_dash = i == 8 || i == 13 || i == 18 || i == 23;

        if (is_dash ? c != '-' : !((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')))
            return false;
    }
    return !text[36];
}

void job_id_lower(char *text)
{
    char id[JOB_ID_BYTES] = "";

    for (size_t i = 0; i < sizeof id - 1 && text[i]; i++)
        id[i] = (char)(text[i] >= 'A' && text[i] <= 'F' ? text[i] - 'A' + 'a' : text[i]);
    if (job_id_is_valid(id))
        memcpy(text, id, sizeof id - 1);
}

int64_t job_id_wall_ms(const char *id)
{
    char hex[13];

    memcpy(hex, id, 8);
    memcpy(hex + 8, id + 9, 4);
    hex[12] = 0;
    return strtoll(hex, NULL, 16);
}

void job_copy_new(char out[COPY_BYTES])
{
    unsigned char b[16];

    random_bytes(b, sizeof b);
    hex_write(out, b, 16);
}
