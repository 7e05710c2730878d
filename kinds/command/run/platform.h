/* SPDX-License-Identifier: Apache-2.0 */
/* platform.h - asks an operator's interpreter which compiled packages it can load. */
#ifndef MILLRACE_COMMAND_PLATFORM_H
#define MILLRACE_COMMAND_PLATFORM_H

#include "common/err.h"

/* As in struct manifest. */
struct platform {
    char abi[64];
    char glibc[16]; /* "": another C library */
};

/* Runs the interpreter, which must be of a known language (language.h), outside any sandbox. ERR_IO. */
enum err platform_probe(const char *interpreter, struct platform *out, struct fault *why) MUST_CHECK;

#endif
