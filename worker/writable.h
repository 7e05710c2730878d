/* SPDX-License-Identifier: Apache-2.0 */
/* writable.h - keeps the worker's own files out of the folders that sent programs may change. */
#ifndef MILLRACE_WORKER_WRITABLE_H
#define MILLRACE_WORKER_WRITABLE_H

#include "common/err.h"

struct commands;
struct settings;

/* ERR_PARAM if a writable folder of the environments is missing, or would give a program control of the worker. */
enum err writable_check(const struct commands *environments, const struct settings *s, struct fault *why) MUST_CHECK;

#endif
