/* SPDX-License-Identifier: Apache-2.0 */
/* tempdir.h - the directory for temporary files. */
#ifndef MILLRACE_TEMPDIR_H
#define MILLRACE_TEMPDIR_H

#include <stdlib.h>

/* TMPDIR, or else /tmp. */
static inline const char *tempdir(void)
{
    const char *path = getenv("TMPDIR");

    return path && *path ? path : "/tmp";
}

#endif
