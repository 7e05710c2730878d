/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h - temporary files for what must not grow in memory. */
#ifndef MILLRACE_CLI_SCRATCH_H
#define MILLRACE_CLI_SCRATCH_H

#define SCRATCH_PATH_BYTES 48
#define SCRATCH_ERROR "a temporary file in TMPDIR or /tmp: %s" /* with strerror */

/* Returns the descriptor of a new file without a name, or -1 with errno. */
int scratch_open(void);

/* Writes a path by which this process and its children can open that file again, as long as fd is open. */
void scratch_path(int fd, char path[SCRATCH_PATH_BYTES]);

#endif
