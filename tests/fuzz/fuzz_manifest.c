/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_manifest.c - parses any bytes as the start of an archive of packages, and as the manifest inside one. */
#include <stdint.h>
#include <stdlib.h>

#include "common/sys/tar.h"
#include "kinds/command/spec/manifest.h"

#define STORED_MAX 60000 /* fits one uncompressed block of deflate (RFC 1951, section 3.2.4) */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse(const char *head, size_t len)
{
    struct manifest m;
    struct fault    why = {0};

    if (manifest_parse(head, len, &m, &why) ? !*why.detail : m.files > INT64_MAX || m.bytes > INT64_MAX)
        abort();
}

/* Mutations of a compressed file would hardly ever reach the JSON. */
static void parse_wrapped(const uint8_t *text, size_t size)
{
    struct buf tar = {0}, gzip = {0};

    if (tar_begin_file(MANIFEST_NAME, size, false, 0, tar_to_buf, &tar) || tar_to_buf(&tar, text, size) ||
        tar_end_file(size, tar_to_buf, &tar))
        abort();
    buf_append(&gzip, (const uint8_t[]){0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3}, 10);
    buf_append(
        &gzip,
        (const uint8_t[]){0, (uint8_t)tar.len, (uint8_t)(tar.len >> 8), (uint8_t)~tar.len, (uint8_t)(~tar.len >> 8)},
        5);
    buf_append(&gzip, tar.data, tar.len);
    parse(gzip.data, gzip.len);
    buf_free(&tar);
    buf_free(&gzip);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    parse((const char *)data, size);
    if (size && size <= STORED_MAX)
        parse_wrapped(data, size);
    return 0;
}
