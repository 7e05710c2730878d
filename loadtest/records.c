/* SPDX-License-Identifier: Apache-2.0 */
/* records.c - a table of the Redis commands for each step of a job in the bare fleet. */
#include "loadtest/records.h"

#include <stdio.h>
#include <string.h>

#include "loadtest/tool.h"

#define WORDS_MAX 256
#define RESULT_BYTES 160 /* a product of 2 x 2 as .npy */
#define NOW "1798235020635"
#define OWNER "host-12345-1798235019617-0"
#define DAY "86400000"

/* An argument that ends in a colon gets the job's id appended. IDS expands to the ids of all jobs, SCORED to their
 * scores and ids, COUNT to their number, and RESULT to a dummy result. */
static const struct command {
    enum record_step step;
    enum { FOR_EACH, FOR_ALL } scope;
    const char *words[24];
} commands[] = {
    {RECORD_CREATE, FOR_EACH, {"HSET", "job:", "state", "unconfirmed"}},
    {RECORD_ACCEPT, FOR_EACH, {"HSET", "job:", "state", "pending", "kind", "matrix", "created", NOW, "max", "3"}},
    {RECORD_ACCEPT, FOR_ALL, {"ZADD", "jobs", "SCORED"}},
    {RECORD_ACCEPT, FOR_ALL, {"ZADD", "ix", "SCORED"}},
    {RECORD_ACCEPT, FOR_ALL, {"HINCRBY", "count", "accepted", "COUNT"}},
    {RECORD_CLAIM, FOR_EACH, {"HSET", "job:", "state", "in-progress", "fence", NOW, "owner", OWNER, "lease", NOW}},
    {RECORD_CLAIM, FOR_ALL, {"ZADD", "ix", "SCORED"}},
    {RECORD_FINISH, FOR_EACH, {"SET", "out:", "RESULT", "PX", DAY}},
    {RECORD_FINISH,
     FOR_EACH,
     {"HSET",     "job:", "state",    "completed",
      "finished", NOW,    "started",  NOW,
      "attempt",  "1",    "fence",    NOW,
      "owner",    OWNER,  "type",     "application/x-npy",
      "bytes",    "160",  "verified", "{\"method\":\"freivalds\",\"probes\":2,\"bound\":1.858513343222512e-13}"}},
    {RECORD_FINISH, FOR_EACH, {"PEXPIRE", "job:", DAY}},
    {RECORD_FINISH, FOR_ALL, {"ZREM", "ix", "IDS"}},
    {RECORD_FINISH, FOR_ALL, {"ZADD", "listed", "SCORED"}},
    {RECORD_FINISH, FOR_ALL, {"HINCRBY", "count", "completed", "COUNT"}},
    {RECORD_READ, FOR_EACH, {"GET", "out:"}},
    {RECORD_COUNT, FOR_ALL, {"HINCRBY", "count", "completed", "0"}},
};

redisContext *records_open(const char *socket_path)
{
    redisContext *c = redisConnectUnix(socket_path);
    redisReply   *reply = c && !c->err ? redisCommand(c, "SELECT 1") : NULL;

    if (!reply)
        tool_die("cannot connect to Redis at %s", socket_path);
    freeReplyObject(reply);
    return c;
}

static void append(redisContext *c, const struct command *command, const struct bare_job *jobs, size_t count)
{
    static char result[RESULT_BYTES + 1];
    const char *words[WORDS_MAX];
    char        key[8 + CLIENT_ID_BYTES], number[24], score[24];
    int         n = 0;

    for (const char *const *word = command->words; *word; word++) {
        bool is_scored = !strcmp(*word, "SCORED");

        if (is_scored || !strcmp(*word, "IDS")) {
            snprintf(score, sizeof score, "%lld", (long long)tool_mono_us() / 1000);
            for (size_t i = 0; i < count; i++) {
                if (is_scored)
                    words[n++] = score;
                words[n++] = jobs[i].id;
            }
        } else if (!strcmp(*word, "COUNT")) {
            snprintf(number, sizeof number, "%zu", count);
            words[n++] = number;
        } else if (!strcmp(*word, "RESULT")) {
            words[n++] = memset(result, 'x', RESULT_BYTES);
        } else if ((*word)[strlen(*word) - 1] == ':') {
            memcpy(stpcpy(key, *word), jobs->id, CLIENT_ID_BYTES);
            words[n++] = key;
        } else {
            words[n++] = *word;
        }
    }
    redisAppendCommandArgv(c, n, words, NULL);
}

int records_append(redisContext *c, enum record_step step, const struct bare_job *jobs, size_t count)
{
    int replies = 0;

    for (const struct command *command = commands; command < commands + sizeof commands / sizeof *commands; command++)
        for (size_t i = 0; command->step == step && i < (command->scope == FOR_EACH ? count : 1); i++, replies++)
            append(c, command, jobs + i, count);
    return replies;
}
