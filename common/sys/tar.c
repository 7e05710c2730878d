/* SPDX-License-Identifier: Apache-2.0 */
/* tar.c - see the header. */
#include "common/sys/tar.h"

#include <stdio.h>
#include <string.h>

#include "common/buf.h"

#define BLOCK TAR_BLOCK

/* Text fields are filled up with NUL; numbers are octal, with a NUL behind them. */
struct header {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], sum[8], type, link[100], magic[8];
    char user[32], group[32], major[8], minor[8], prefix[155], mtime_ns[12];
};
_Static_assert(sizeof(struct header) == BLOCK, "the fields fill the block");

/* Sizes of 8 GiB and more do not fit into eleven octal digits: GNU writes them as big-endian numbers, with the first
 * bit set. */
static void write_size(char field[12], uint64_t size)
{
    if (size < UINT64_C(1) << 33) {
        snprintf(field, 12, "%011llo", (unsigned long long)size);
        return;
    }
    field[0] = (char)0x80;
    for (int i = 11; i > 0; i--, size >>= 8)
        field[i] = (char)(size & 0xff);
}

/* The sum of all bytes, with blanks where it will stand. */
static void write_sum(struct header *h)
{
    const unsigned char *bytes = (const unsigned char *)h;
    unsigned             sum = 0;

    memset(h->sum, ' ', sizeof h->sum);
    for (size_t i = 0; i < sizeof *h; i++)
        sum += bytes[i];
    snprintf(h->sum, 7, "%06o", sum & 0777777);
}

static enum err put_header(struct header h, const char *name, uint64_t size, uint32_t mtime, tar_put_fn *put, void *ctx)
{
    bool is_posix = *h.magic;

    memcpy(h.uid, "0000000", 8);
    memcpy(h.gid, "0000000", 8);
    snprintf(h.mtime, sizeof h.mtime, "%011o", mtime);
    memcpy(h.name, name, strnlen(name, sizeof h.name));
    if (!is_posix)
        memcpy(h.magic, "ustar  ", 8);
    write_size(h.size, size);
    write_sum(&h);
    if (is_posix) /* a NUL is valid too, but would change the bytes of a group's archive */
        h.sum[6] = ' ';
    return put(ctx, &h, sizeof h);
}

/* A path that is too long for its field is the contents of an entry in front. type: L for a name, K for a target. */
static enum err put_long(char type, const char *path, tar_put_fn *put, void *ctx)
{
    size_t   len = strlen(path) + 1;
    enum err e;

    if (len - 1 <= sizeof((struct header *)NULL)->name)
        return ERR_OK;
    e = put_header((struct header){.mode = "0000644", .type = type}, "././@LongLink", len, 0, put, ctx);
    if (!e)
        e = put(ctx, path, len);
    return e ? e : tar_end_file(len, put, ctx);
}

enum err tar_to_buf(void *ctx, const void *bytes, size_t len)
{
    buf_append(ctx, bytes, len);
    return ERR_OK;
}

enum err tar_begin_file(const char *path, uint64_t size, bool is_executable, uint32_t mtime, tar_put_fn *put, void *ctx)
{
    return tar_begin_exact_file(path, size, is_executable ? 0755 : 0644, mtime, 0, put, ctx);
}

enum err tar_begin_exact_file(const char *path, uint64_t size, mode_t mode, uint32_t mtime, uint32_t mtime_ns,
                              tar_put_fn *put, void *ctx)
{
    struct header h = {.type = '0'};
    enum err      e = put_long('L', path, put, ctx);

    if (mtime_ns)
        snprintf(h.mtime_ns, sizeof h.mtime_ns, "%011o", mtime_ns);
    snprintf(h.mode, sizeof h.mode, "%07o", tar_mode(mode));
    return e ? e : put_header(h, path, size, mtime, put, ctx);
}

enum err tar_begin_posix_file(const char *name, uint64_t size, uint32_t mtime, tar_put_fn *put, void *ctx)
{
    struct header h = {.mode = "0000644", .type = '0', .magic = {'u', 's', 't', 'a', 'r', 0, '0', '0'}};

    return put_header(h, name, size, mtime, put, ctx);
}

enum err tar_end_file(uint64_t size, tar_put_fn *put, void *ctx)
{
    static const char zeros[BLOCK];

    return size % BLOCK ? put(ctx, zeros, BLOCK - size % BLOCK) : ERR_OK;
}

enum err tar_put_folder(const char *path, mode_t closed, tar_put_fn *put, void *ctx)
{
    struct header h = {.type = '5'};
    enum err      e = put_long('L', path, put, ctx);

    snprintf(h.mode, sizeof h.mode, "%07o", 0755 & ~closed);
    return e ? e : put_header(h, path, 0, 0, put, ctx);
}

enum err tar_put_link(const char *path, const char *target, tar_put_fn *put, void *ctx)
{
    struct header h = {.mode = "0000777", .type = '2'};
    enum err      e = put_long('K', target, put, ctx);

    memcpy(h.link, target, strnlen(target, sizeof h.link));
    if (!e)
        e = put_long('L', path, put, ctx);
    return e ? e : put_header(h, path, 0, 0, put, ctx);
}

enum err tar_end(tar_put_fn *put, void *ctx)
{
    static const char zeros[2 * BLOCK];

    return put(ctx, zeros, sizeof zeros);
}
