/* SPDX-License-Identifier: Apache-2.0 */
/* torn.c - a file is torn if its digest differs from that in its mark, although its time of modification does not. */
#include "cli/results/files/torn.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#define ATTRIBUTE "user.millrace"
#define DIGITS 8 /* of the digest; a short mark fits into the inode */
#define MARK_BYTES 48

static bool make_mark(const char *path, const char *digest, char mark[MARK_BYTES])
{
    struct stat st;

    if (!*digest || lstat(path, &st))
        return false;
    snprintf(mark, MARK_BYTES, "%.*s %lld%09ld", DIGITS, digest, (long long)st.st_mtim.tv_sec, st.st_mtim.tv_nsec);
    return true;
}

void torn_mark(const char *path, const char *digest)
{
    char mark[MARK_BYTES];

    if (make_mark(path, digest, mark))
        (void)lsetxattr(path, ATTRIBUTE, mark, strlen(mark), 0);
}

/* Some programs edit a file and restore its time. A power cut only shortens it, or leaves zeros. */
static bool has_no_other_bytes(const char *path, const char *whole)
{
    FILE *part = fopen(path, "re"), *all = fopen(whole, "re");
    bool  is_part = part && all;

    for (int byte; is_part && (byte = getc(part)) != EOF;) {
        int wanted = getc(all);

        is_part = wanted != EOF && (!byte || byte == wanted);
    }
    is_part = is_part && !ferror(part);
    if (part)
        fclose(part);
    if (all)
        fclose(all);
    return is_part;
}

bool torn_is_part_of(const char *path, const char *digest, const char *whole)
{
    char then[MARK_BYTES] = "", now[MARK_BYTES];

    return lgetxattr(path, ATTRIBUTE, then, sizeof then - 1) > DIGITS && make_mark(path, digest, now) &&
           strncmp(then, now, DIGITS) != 0 && !strcmp(then + DIGITS, now + DIGITS) && has_no_other_bytes(path, whole);
}
