/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_tar.c - any bytes as a tar archive: the same entries however it is cut, and no name or link that leads out. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/sys/tar.h"
#include "common/sys/untar.h"

#define SUM_AT 148
#define SUM_BYTES 8
#define MAGIC_AT 257

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* How many folders deep a path ends that begins so many folders deep. Aborts where it leaves the top. */
static int depth_after(int depth, const char *path)
{
    if (*path == '/')
        abort();
    for (const char *at = path; *at; at += strspn(at, "/")) {
        size_t len = strcspn(at, "/");

        if (len == 2 && memcmp(at, "..", 2) == 0)
            depth--;
        else if (len != 1 || *at != '.')
            depth++;
        if (depth < 0)
            abort();
        at += len;
    }
    return depth;
}

static enum err note_entry(void *listing, const struct untar_entry *entry, struct fault *why)
{
    int depth = depth_after(0, entry->path);

    (void)why;
    if (depth == 0)
        abort();
    if (entry->target)
        depth_after(entry->type == UNTAR_LINK ? depth - 1 : 0, entry->target);
    buf_printf(listing, "%d %s %s %llu\n", entry->type, entry->path, entry->target ? entry->target : "",
               (unsigned long long)entry->size);
    return ERR_OK;
}

static enum err note_bytes(void *listing, const char *bytes, size_t len, struct fault *why)
{
    (void)why;
    buf_append(listing, bytes, len);
    return ERR_OK;
}

/* Each piece has an allocation of its own, so that ASan sees a step beyond it. */
static struct buf list(const char *archive, size_t size, size_t piece)
{
    static const struct untar_callbacks face = {.begin = note_entry, .bytes = note_bytes};
    struct buf                          listing = {0};
    struct untar                       *u = untar_new(&face, &listing);
    struct fault                        why = {0};
    enum err                            e = ERR_OK;

    for (size_t at = 0; at < size && !e; at += piece) {
        size_t len = size - at < piece ? size - at : piece;
        char  *copy = xmemdup(archive + at, len);

        e = untar_feed(u, copy, len, &why);
        free(copy);
    }
    if (!e)
        e = untar_end(u, &why);
    if (e && !*why.detail)
        abort();
    buf_printf(&listing, "!%d", e);
    untar_free(u);
    return listing;
}

/* Without this, nearly every change to a header would only be refused for its checksum. */
static void correct_sum(char *header)
{
    unsigned sum = 0;

    memset(header + SUM_AT, ' ', SUM_BYTES);
    for (size_t i = 0; i < TAR_BLOCK; i++)
        sum += (unsigned char)header[i];
    snprintf(header + SUM_AT, SUM_BYTES, "%06o", sum & 0777777);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char      *archive = xmemdup(data, size);
    struct buf whole, cut;

    for (size_t at = 0; at + TAR_BLOCK <= size; at += TAR_BLOCK)
        if (archive[at + MAGIC_AT] == 'u')
            correct_sum(archive + at);
    whole = list(archive, size, SIZE_MAX / 2);
    cut = list(archive, size, 1 + size % 600);
    if (whole.len != cut.len || memcmp(whole.data, cut.data, whole.len) != 0)
        abort();
    buf_free(&whole);
    buf_free(&cut);
    free(archive);
    return 0;
}
