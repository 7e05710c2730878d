/* SPDX-License-Identifier: Apache-2.0 */
/* tar_stream.h - reads one part of a list of files as a tar, in pieces. The same files always give the same tar. */
#ifndef MILLRACE_CLI_TAR_STREAM_H
#define MILLRACE_CLI_TAR_STREAM_H

#include "cli/program/file_list.h"

/* Set list and part, and zero the rest. */
struct tar_stream {
    const struct file_list *list; /* borrowed */
    int                     part;

    size_t                  next;  /* index in the list */
    struct buf              frame; /* the bytes that precede the rest of the open file */
    size_t                  frame_at;
    const struct sent_file *open; /* NULL: fd is not valid */
    int                     fd;
    uint64_t                file_at;
};

/* Reads exactly the next len bytes; file_list_tar_bytes has their total. ERR_IO, also if a file of data has changed
 * since it was listed, or if a file has a token. A file of the program, such as a log, may have grown. */
enum err tar_stream_read(struct tar_stream *stream, char *out, size_t len, struct fault *why) MUST_CHECK;

/* Frees everything. Another read starts at the beginning. */
void tar_stream_close(struct tar_stream *stream);

/* Appends a whole tar to out. Errors as above. */
enum err tar_stream_all(const struct file_list *list, int part, struct buf *out, struct fault *why) MUST_CHECK;

#endif
