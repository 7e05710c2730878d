/* SPDX-License-Identifier: Apache-2.0 */
/* pull.h - POST /pullCompleted, which returns each finished hash job once, newest first. */
#ifndef MILLRACE_RESULTS_PULL_H
#define MILLRACE_RESULTS_PULL_H

extern const struct handler pull_handler;

#endif
