/* SPDX-License-Identifier: Apache-2.0 */
/* hash: the chain of digests. The first one is of the body, or of the one blob that stands for it.
 * A checkpoint is the last digest, and how many there were.
 */
#define OPENSSL_SUPPRESS_DEPRECATED /* the one-shot form would read openssl.cnf: not from a jail */
#include <openssl/sha.h>

#include <assert.h>
#include <string.h>

#include "kinds/hash/run/chains.h"
#include "kinds/raw.h"

#define ARG_ITERATIONS 0
#define STRIDE_ROUNDS 2048

static_assert(SHA512_DIGEST_LENGTH == CHECKPOINT_BYTES, "a digest is what one can go on from");

static int64_t rounds_of(const struct task *task) { return task->args->integer[ARG_ITERATIONS]; }

/* Where an earlier attempt has come to, or the first digest. */
static enum err begin(struct task *task)
{
    struct filemap map;
    SHA512_CTX     state;
    enum err       e;

    task->output_len = 0;
    if (!task->output || task->output_max < SHA512_DIGEST_LENGTH)
        return fault_set(&task->why, ERR_INTERNAL, "no room for a digest");
    if (task->checkpoint && checkpoint_read(task->checkpoint, &task->reached) && task->reached.done <= rounds_of(task))
        return ERR_OK;
    e = raw_input(task, &map);
    if (e)
        return e;
    SHA512_Init(&state);
    SHA512_Update(&state, map.bytes, map.len);
    SHA512_Final(task->reached.bytes, &state);
    filemap_close(&map);
    task->reached.done = 1;
    return ERR_OK;
}

static void tell(struct task *task)
{
    atomic_store_explicit(task->progress, (double)task->reached.done / (double)rounds_of(task), memory_order_relaxed);
    if (task->checkpoint && task->reached.done > 1)
        checkpoint_write(task->checkpoint, &task->reached);
    if (task->reached.done < rounds_of(task))
        return;
    memcpy(task->output, task->reached.bytes, SHA512_DIGEST_LENGTH);
    task->output_len = SHA512_DIGEST_LENGTH;
}

static void stride(struct task *const *tasks, int count)
{
    unsigned char *digests[POSITIONS_MAX] = {NULL};
    int64_t        times = STRIDE_ROUNDS;

    for (int i = 0; i < count; i++) {
        int64_t left = rounds_of(tasks[i]) - tasks[i]->reached.done;

        times = left < times ? left : times;
        digests[i] = tasks[i]->reached.bytes;
    }
    chains_advance(digests, count, times);
    for (int i = 0; i < count; i++) {
        tasks[i]->reached.done += times;
        tell(tasks[i]);
    }
}

const struct task_pass hash_pass = {KIND_ID_hash, begin, stride};

enum err hash_run(struct task *task)
{
    enum err e = begin(task);

    while (!e && !task->output_len)
        stride(&task, 1);
    return e;
}
