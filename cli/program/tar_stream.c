/* SPDX-License-Identifier: Apache-2.0 */
/* tar_stream.c - alternates between headers in memory and the contents of files. */
#include "cli/program/tar_stream.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/program/secrets.h"
#include "common/sys/io.h"
#include "common/sys/tar.h"

/* error: an errno, or 0 for a change. */
static enum err fail(const struct sent_file *file, int error, struct fault *why)
{
    if (error)
        return fault_set(why, ERR_IO, "%.300s: %s", file->path, strerror(error));
    return fault_set(why, ERR_IO, "%.300s changed while it was read; wait until it is complete, or leave it out",
                     file->path);
}

/* Data cannot change, so it never comes back. */
static mode_t mode_of(const struct file_list *list, const struct sent_file *file)
{
    mode_t closed = list->may_come_back && file->part == PART_PROGRAM ? file->closed : 0;

    return (file->is_executable ? 0755 : 0644) & ~closed;
}

static enum err begin_entry(struct tar_stream *s, struct fault *why)
{
    const struct sent_file *file;
    enum err                e;

    while (s->next < s->list->count && s->list->files[s->next].part != s->part)
        s->next++;
    s->frame.len = s->frame_at = s->file_at = 0;
    if (s->next == s->list->count)
        return tar_end(tar_to_buf, &s->frame);
    file = &s->list->files[s->next++];
    if (sent_file_is_folder(file))
        return tar_put_folder(file->name, 0, tar_to_buf, &s->frame);
    e = tar_begin_exact_file(file->name, file->stamp.size, mode_of(s->list, file), file->mtime, 0, tar_to_buf,
                             &s->frame);
    if (file->contents) {
        buf_append(&s->frame, file->contents, file->stamp.size);
        return e ? e : tar_end_file(file->stamp.size, tar_to_buf, &s->frame);
    }
    s->fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (s->fd < 0)
        return fail(file, errno, why);
    s->open = file;
    return has_secret_text(s->fd) ? fault_set(why, ERR_IO, SECRET_REFUSAL, file->path) : e;
}

static enum err end_file(struct tar_stream *s, struct fault *why)
{
    const struct sent_file *file = s->open;
    struct stat             status;
    struct file_stamp       now;

    if (fstat(s->fd, &status))
        return fail(file, errno, why);
    now = file_stamp_of(&status);
    if (s->part != PART_PROGRAM && memcmp(&now, &file->stamp, sizeof now) != 0)
        return fail(file, 0, why);
    close(s->fd);
    s->open = NULL;
    return tar_end_file(file->stamp.size, tar_to_buf, &s->frame);
}

static size_t at_most(size_t len, uint64_t limit) { return len < limit ? len : (size_t)limit; }

enum err tar_stream_read(struct tar_stream *stream, char *out, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    while (len && !e) {
        size_t got = at_most(len, stream->frame.len - stream->frame_at);

        if (got) {
            memcpy(out, stream->frame.data + stream->frame_at, got);
            stream->frame_at += got;
        } else if (!stream->open) {
            e = begin_entry(stream, why);
        } else if (stream->file_at == stream->open->stamp.size) {
            e = end_file(stream, why);
        } else {
            got = at_most(len, stream->open->stamp.size - stream->file_at);
            if (io_read_at(stream->fd, out, got, (int64_t)stream->file_at) < got)
                e = fail(stream->open, errno, why);
            stream->file_at += got;
        }
        out += got;
        len -= got;
    }
    return e;
}

void tar_stream_close(struct tar_stream *stream)
{
    if (stream->open)
        close(stream->fd);
    buf_free(&stream->frame);
    *stream = (struct tar_stream){.list = stream->list, .part = stream->part};
}

enum err tar_stream_all(const struct file_list *list, int part, struct buf *out, struct fault *why)
{
    struct tar_stream stream = {.list = list, .part = part};
    size_t            size = file_list_tar_bytes(list, part);
    enum err          e = tar_stream_read(&stream, buf_reserve(out, size), size, why);

    out->len += e ? 0 : size;
    tar_stream_close(&stream);
    return e;
}
