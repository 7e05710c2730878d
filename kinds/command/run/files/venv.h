/* SPDX-License-Identifier: Apache-2.0 */
/* venv.h - turns an archive of Python packages into a read-only virtual environment in the host's cache.
 *
 * The archive has the layout of one. The host adds pyvenv.cfg, and links to the operator's interpreter. Nothing of the
 * archive runs outside a sandbox: its .pth files are code. */
#ifndef MILLRACE_COMMAND_VENV_H
#define MILLRACE_COMMAND_VENV_H

#include "common/job/report.h"
#include "kinds/command/run/files/cache.h"
#include "kinds/command/run/files/unpack.h"
#include "kinds/command/spec/list.h"

/* Finds or makes the virtual environment, and locks it. ERR_BODY: not an acceptable archive. ERR_PARAM: it does not fit
 * the interpreter, the limits or the disk. ERR_DISK_FULL: it may fit later. ERR_IO. The report gets what this host
 * lacks. */
enum err venv_open(const struct archive *packages, const struct command *environment,
                   const struct package_limits *limits, struct cached *out, struct program_report *report,
                   struct fault *why) MUST_CHECK;

#endif
