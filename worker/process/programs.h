/* SPDX-License-Identifier: Apache-2.0 */
/* programs.h - where the programs that compute are, and which kinds that leaves for this worker. */
#ifndef MILLRACE_PROGRAMS_H
#define MILLRACE_PROGRAMS_H

#include <limits.h>
#include <stdbool.h>

#include "common/sys/sandbox_mode.h"
#include "common/config.h"
#include "kinds/kind.h"

#define KEY_NAME_BYTES 129 /* of the option sender (common/job/job_options.def), with NUL */

struct programs {
    char              path[PROGRAM_COUNT][PATH_MAX]; /* as configured, else beside this program */
    enum sandbox_mode sandbox;                       /* of the programs that clients send */
    char              sender[KEY_NAME_BYTES];        /* SANDBOX_NONE: the one key whose programs run here, or "" */
};

void programs_find(const struct settings *settings, struct programs *out);

/* Sets is_wanted for the kinds that the setting names: with commas, "" for all. Of all, those are left out whose
 * program cannot run, which is logged, and commands where none are listed; one that is named is refused. For the kind
 * run it sets sandbox and sender. ERR_CONFIG. */
enum err programs_choose_kinds(const struct settings *settings, struct programs *programs, bool is_wanted[KIND_COUNT],
                               struct fault *why) MUST_CHECK;

/* For --sandbox: prints the mode that this host allows, and why no stronger one. Warnings about /proc go to
 * standard error. Returns the exit status. */
int programs_print_sandbox(void);

#endif
