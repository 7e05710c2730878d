/* SPDX-License-Identifier: Apache-2.0 */
/* platform.h - asks an operator's interpreter which compiled packages it can load, and where its own are. */
#ifndef MILLRACE_COMMAND_PLATFORM_H
#define MILLRACE_COMMAND_PLATFORM_H

#include <limits.h>

#include "kinds/command/spec/installed.h"
#include "kinds/command/spec/list.h"

struct platform {
    char executable[PATH_MAX]; /* behind symlinks and wrapper scripts, so not in a virtual environment */
    char abi[64];              /* as in struct manifest */
    char glibc[16];            /* "": another C library */
};

/* Runs the environment's interpreter, which must be of a known language (language.h), outside any sandbox. ERR_IO. */
enum err platform_probe(const struct command *environment, struct platform *out, struct fault *why) MUST_CHECK;

/* Runs it likewise, and adds its folders of packages. Adds nothing for an unknown language, or if it fails. */
void platform_add_installed(const struct command *environment, struct installed *installed);

#endif
