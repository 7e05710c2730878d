/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_keyfile.c - parses any bytes as a key file. The file is either rejected with a reason, or gives keys with
 * complete hashes and valid limits. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "api/auth/keyfile.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_key(const struct key *k, unsigned flags)
{
    bool has_limits = k->quota.rate || k->quota.waiting || k->quota.bytes || k->slots;

    if (strspn(k->hash, "0123456789abcdef") != KEY_HASH_DIGITS || k->role >= ROLE_COUNT || !k->name || k->line < 1)
        abort();
    if (k->quota.rate < 0 || k->quota.waiting < 0 || k->quota.bytes < 0 || k->slots < 0 || k->weight < 0 ||
        (k->quota.rate && k->quota.window_s < 1))
        abort();
    if (has_limits && (k->is_plain || flags & KEYFILE_PROGRAMS_ONLY))
        abort();
}

static void read_keys(const char *path, unsigned flags)
{
    struct key  *keys;
    int          count;
    struct fault why = {0};

    if (keyfile_read("MILLRACE_API_KEY_FILE", path, flags, &keys, &count, &why)) {
        if (!*why.detail)
            abort();
        return;
    }
    for (int i = 0; i < count; i++)
        check_key(&keys[i], flags);
    keys_free(keys, count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int  fd = memfd_create("keys", 0);
    char path[32];

    if (fd < 0 || write(fd, data, size) != (ssize_t)size)
        abort();
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    read_keys(path, 0);
    read_keys(path, KEYFILE_MAY_BE_EMPTY | KEYFILE_PROGRAMS_ONLY);
    close(fd);
    return 0;
}
