/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_tar.c - parses any bytes as a tar archive. The entries must not depend on how it is chunked, and no name or link
 * may point outside the root. */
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

/* Returns the depth reached by following `path` from a folder at `depth`. Aborts if the path leaves the root. */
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

static enum err list_entry(void *listing, const struct untar_entry *entry, struct fault *why)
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

static enum err list_bytes(void *listing, const char *bytes, size_t len, struct fault *why)
{
    (void)why;
    buf_append(listing, bytes, len);
    return ERR_OK;
}

/* Each chunk has its own allocation, so that ASan detects a read past its end. */
static struct buf list(const char *archive, size_t size, size_t chunk)
{
    static const struct untar_callbacks callbacks = {.begin = list_entry, .bytes = list_bytes};
    struct buf                          listing = {0};
    struct untar                       *u = untar_new(&callbacks, &listing);
    struct fault                        why = {0};
    enum err                            e = ERR_OK;

    for (size_t at = 0; at < size && !e; at += chunk) {
        size_t len = size - at < chunk ? size - at : chunk;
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

/* Repairs the checksum, or nearly every mutated header would be rejected for that alone. */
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
    struct buf whole, chunked;

    for (size_t at = 0; at + TAR_BLOCK <= size; at += TAR_BLOCK)
        if (archive[at + MAGIC_AT] == 'u')
            correct_sum(archive + at);
    whole = list(archive, size, SIZE_MAX / 2);
    chunked = list(archive, size, 1 + size % 600);
    if (whole.len != chunked.len || memcmp(whole.data, chunked.data, whole.len) != 0)
        abort();
    buf_free(&whole);
    buf_free(&chunked);
    free(archive);
    return 0;
}
