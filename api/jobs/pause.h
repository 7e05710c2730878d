/* SPDX-License-Identifier: Apache-2.0 */
/* pause.h - the handlers that pause and resume a kind. */
#ifndef MILLRACE_JOBS_PAUSE_H
#define MILLRACE_JOBS_PAUSE_H

extern const struct handler kind_pause_handler, kind_resume_handler;

#endif
