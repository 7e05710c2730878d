/* SPDX-License-Identifier: Apache-2.0 */
/* result.c - the file is handed to the disk while it is written: what seals it finds little left to wait for. */
#include "kinds/matrix/run/result.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/sys/io.h"
#include "kinds/matrix/spec/npy.h"

uint64_t result_bytes(uint64_t rows, uint64_t cols, enum dtype dtype)
{
    uint64_t bytes;

    if (__builtin_mul_overflow(rows * cols, dtype_bytes(dtype), &bytes) || bytes > UINT64_MAX - NPY_HEADER_BYTES)
        return UINT64_MAX; /* sides are at most 2^31 */
    return NPY_HEADER_BYTES + bytes;
}

void *result_place(const struct task *task) { return task->output ? (char *)task->output + NPY_HEADER_BYTES : NULL; }

/* All of the bytes at this place of the file. */
static enum err write_piece(int fd, const char *bytes, size_t len, uint64_t at, struct fault *why)
{
    size_t written = io_write_at(fd, bytes, len, (int64_t)at);

    if (written == len)
        return ERR_OK;
    at += written;
    if (errno == ENOSPC || errno == EDQUOT)
        return fault_set(why, ERR_DISK_FULL, "no room for the product behind byte %llu", (unsigned long long)at);
    return fault_set(why, ERR_IO, "writing the product at byte %llu: %s", (unsigned long long)at, strerror(errno));
}

enum err result_write(struct result *r, const void *numbers, uint64_t len, struct fault *why)
{
    enum err e;

    if (!r->sum)
        return ERR_OK;
    e = write_piece(r->task->output_fd, numbers, len, r->written, why);
    if (!e) {
        io_write_back(r->task->output_fd, r->written, r->written + len);
        r->written += len;
    }
    return e;
}

void result_sum(struct result *r, const void *numbers, uint64_t len)
{
    if (r->sum)
        checksum_add(r->sum, numbers, len);
}

enum err result_begin(struct result *r, struct task *task, uint64_t rows, uint64_t cols, enum dtype dtype)
{
    char header[NPY_HEADER_BYTES];

    *r = (struct result){.task = task, .len = result_bytes(rows, cols, dtype)};
    if (task->output) {
        npy_write_header(task->output, dtype, rows, cols);
        return ERR_OK;
    }
    r->sum = checksum_new();
    npy_write_header(header, dtype, rows, cols);
    result_sum(r, header, sizeof header);
    return result_write(r, header, sizeof header, &task->why);
}

void result_end(struct result *r)
{
    if (r->sum)
        checksum_hex(r->sum, r->task->sum);
    checksum_free(r->sum);
    r->sum = NULL;
    r->task->output_len = r->len;
}
