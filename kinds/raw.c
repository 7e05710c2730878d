/* SPDX-License-Identifier: Apache-2.0 */
/* raw.c - see the header. */
#include "kinds/raw.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#include "common/sys/io.h"

enum err raw_input(struct task *task, struct filemap *out)
{
    *out = (struct filemap){.bytes = task->input, .len = task->input_len};
    if (task->blob_count == 0)
        return ERR_OK;
    return filemap_open(task->blob_fds[0], 0, task->blob_bytes[0], out, &task->why);
}

void outlet_open(struct outlet *o, struct task *task) { *o = (struct outlet){.task = task}; }

enum err outlet_check_size(struct task *task, uint64_t len)
{
    if (len > task->output_max)
        return fault_set(&task->why, ERR_RESULT_LARGE,
                         "the result has more than %llu bytes, which is the most that is kept",
                         (unsigned long long)task->output_max);
    if (task->output_fd < 0 && len > task->room_max && task->create_output)
        task->output_fd = task->create_output(task->ctx);
    if (task->output_fd < 0 && len > task->room_max)
        return fault_set(&task->why, ERR_RESULT_LARGE,
                         "the result has more than %llu bytes, and this worker has no directory for larger ones",
                         (unsigned long long)task->room_max);
    return ERR_OK;
}

/* Behind what is there. The limit of the file's size is above all that gets here. */
static enum err write_file(struct outlet *o, const char *bytes, size_t len)
{
    struct task *task = o->task;
    uint64_t     end = o->len + len;

    checksum_add(o->sum, bytes, len);
    o->len += io_write_at(task->output_fd, bytes, len, (int64_t)o->len);
    task->output_len = o->len;
    if (o->len == end && task->is_synced)
        io_write_back(task->output_fd, end - len, end);
    if (o->len == end)
        return ERR_OK;
    if (errno == ENOSPC || errno == EDQUOT)
        return fault_set(&task->why, ERR_DISK_FULL, "no room for the result behind byte %llu",
                         (unsigned long long)o->len);
    return fault_set(&task->why, ERR_IO, "writing the result at byte %llu: %s", (unsigned long long)o->len,
                     strerror(errno));
}

/* From here on the result is a file: first what is there already. */
static enum err leave_room(struct outlet *o)
{
    size_t len = (size_t)o->len;

    o->sum = checksum_new();
    o->len = 0;
    return write_file(o, o->task->output, len);
}

enum err outlet_write(struct outlet *o, const void *bytes, size_t len)
{
    struct task *task = o->task;
    enum err     e = outlet_check_size(task, o->len + len);

    if (!e && !o->sum && o->len + len > task->room_max)
        e = leave_room(o);
    if (e)
        return e;
    if (o->sum)
        return write_file(o, bytes, len);
    if (len)
        memcpy((char *)task->output + o->len, bytes, len);
    o->len += len;
    return ERR_OK;
}

void outlet_close(struct outlet *o, const char *type)
{
    struct task *task = o->task;

    task->output_len = o->len;
    task->is_file = o->sum != NULL;
    if (o->sum)
        checksum_hex(o->sum, task->sum);
    assert(strlen(type) < sizeof task->type);
    strcpy(task->type, type);
    outlet_drop(o);
}

void outlet_drop(struct outlet *o)
{
    checksum_free(o->sum);
    o->sum = NULL;
}
